package mix

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The causes of missed rows that the clients bring about.
const (
	causeInexact = "inexact"
	causeDropped = "dropped"
	causeGap     = "gap"
)

func hasCause(missed store.TableMissed, cause string) bool {
	return slices.ContainsFunc(missed.Fields, func(f store.TableMissedField) bool { return f.Cause == cause })
}

// checkMissed demands that a version reports missed rows only for a cause that its records have given.
func (c *comparison) checkMissed() {
	missed := c.version.Missed
	isUnexplained := func(f store.TableMissedField) bool { return !c.mayReport(f) }
	if slices.ContainsFunc(missed.Fields, isUnexplained) || (missed.Rows > 0 && len(missed.Fields) == 0) {
		c.fail("a table reports missed rows without a cause", "%+v", missed)
	}
}

func (c *comparison) mayReport(f store.TableMissedField) bool {
	switch f.Cause {
	case causeInexact: // an update has omitted the note, and no earlier row had the note
		return f.Name == "note" && c.table.Format == Debezium
	case causeDropped: // an event of the first shape follows an event of a later shape
		return f.Name == "paid" && c.table.Format == Debezium && c.table.shape.Load() > 0
	}
	return false
}

// overtakeTable deletes the records of a new topic right after writing them, so that the topic's table has no time to read some records.
// In the end, the table must report exactly the offsets of its gaps as missed rows.
func (a *actor) overtakeTable(ctx context.Context) {
	t := &table{topic: a.createTopic(ctx, Topic{
		Name: fmt.Sprint("overtaken-", a.random.Uint32()), Partitions: 1, Format: PlainJSON, Trimmed: true,
		TableMode: oneOf(a.random, topicconfig.ModeAppend, topicconfig.ModeUpsert),
	})}
	p := partition{t.topic, 0}
	s := a.newSequencer(ctx, p)
	for windows := 4; windows > 0 && a.goesOn(2*time.Second); windows-- {
		s.sendWindow(ctx)
		_ = attempt(ctx, func(ctx context.Context) { a.deleteSome(ctx, p) }) // the table's offsets have both outcomes
	}
	<-a.settled.Done()
	insist(ctx, "the table of "+t.Name+" to report its gaps", func(ctx context.Context) {
		described := a.describeTable(ctx, t)
		at := described.Partitions[0]
		must.Hold(at.Offset == at.EndOffset, "the table is at %d of %d. %s", at.Offset, at.EndOffset, described.Problem)
		isExact := described.Missed.Rows == at.Passed && hasCause(described.Missed, causeGap) == (at.Passed > 0)
		must.Hold(isExact, "the gaps have %d offsets, and the report is %+v", at.Passed, described.Missed)
		if at.Passed > 0 {
			a.observer.Reach(reportedGap)
		}
	})
}
