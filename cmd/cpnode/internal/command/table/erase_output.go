package table

import (
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// erasureResult is the output of table erase.
type erasureResult struct {
	TableID    store.TableID `json:"table_id"`
	Name       string        `json:"name"`
	Columns    []string      `json:"columns"`
	Found      int64         `json:"found"`
	Unsearched int64         `json:"unsearched"`
	// Erasure is the number that the table's erased, and later its purged, must reach. It is 0 if nothing was requested.
	Erasure int64 `json:"erasure"`
	Ended   bool  `json:"ended"`
	// Removed includes the rows of other erasures that have ended meanwhile.
	Removed   int64 `json:"removed"`
	KeepMs    int64 `json:"keep_ms"`
	HeldUntil int64 `json:"held_until"`
}

// add takes a page of a count. The unsearched rows are the same for each part of an erasure.
func (r *erasureResult) add(page *api.CountTableRowsResponse, isOfFirstPart bool) {
	r.Columns = page.Columns
	r.Found += page.Rows
	r.KeepMs = page.KeepMs
	r.HeldUntil = page.HeldUntil
	if isOfFirstPart {
		r.Unsearched += page.Unsearched
	}
}

func (e *erasure) print(text func(*output.Printer)) error {
	e.result.TableID = e.table.TableID
	e.result.Name = e.table.Name
	return e.s.Print(&e.result, text)
}

func (e *erasure) printNoCommit(p *output.Printer) {
	p.Linef("table %s has no commit, so there is nothing to erase", e.name())
	e.printResumption(p)
}

func (e *erasure) describeCount(values int) string {
	sought := output.Counted(values, "key")
	if len(e.columns) > 0 {
		sought = output.Counted(values, "value") + " of " + strings.Join(e.result.Columns, ", ")
	}
	return fmt.Sprintf("found %s in table %s for %s", output.Counted(e.result.Found, "row"), e.name(), sought)
}

// warnOfUncounted says where the data may be although the count did not find it.
func (e *erasure) warnOfUncounted() {
	if e.result.Unsearched > 0 {
		reason := "they have nothing in those columns, but a value that is not fully decoded; " +
			"erase those by --key, or rewrite the table first"
		if len(e.columns) == 0 {
			reason = "their keys name a schema that was unknown; erase those by --column"
		}
		output.Warn(e.s.Cmd, fmt.Sprintf("%s could not be searched, and will stay: %s", output.Counted(e.result.Unsearched, "row"), reason))
	}
	if e.result.Found > 0 {
		return
	}
	places := "the table's history, and the records that it does not have yet,"
	if topicconfig.TableMode.Of(e.table.Config) == topicconfig.ModeUpsert {
		places = "the table's deleted rows, its history, and the records that it does not have yet"
	}
	output.Warn(e.s.Cmd, "no row matches now, so check the spelling; "+places+" may still have the data, and an erasure covers those too, "+
		"except for records behind an open transaction")
}

func (e *erasure) printOutcome(p *output.Printer, found string) {
	name := e.name()
	if e.result.Ended {
		p.Linef("erased %s from table %s; no query finds them, not even by time travel", output.Counted(e.result.Removed, "row"), name)
	} else {
		p.Linef("%s; they are being erased", found)
	}
	p.Linef("the last file with them is deleted %s after the erasure; `%s table describe %s` shows when it is",
		onceToTwice(time.Duration(e.result.KeepMs)*time.Millisecond), cli.Program, name)
	if e.result.HeldUntil > 0 {
		p.Linef("a backup holds files until %s, which delays that; `%s files release` ends the holds",
			output.Time(e.result.HeldUntil), cli.Program)
	}
	p.Line("a hold of `backup --keep`, a failing archive or object store, unstable clocks, and damage to the table can delay it")
	e.printOtherCopies(p)
	e.printResumption(p)
}

func onceToTwice(d time.Duration) string {
	if d == 24*time.Hour {
		return "one to two days"
	}
	seconds := int64(d.Seconds())
	return output.Duration(seconds) + " to " + output.Duration(2*seconds)
}

func (e *erasure) printOtherCopies(p *output.Printer) {
	if e.table.State == ops.TableDetached {
		p.Linef("the deleted topic %s has the records while it is in the trash; `%s topic delete %s --now` purges it",
			e.table.TopicName, cli.Program, e.table.TopicID)
	} else {
		p.Linef("topic %s still has the records: `%s topic delete-records` deletes them, as do retention and, after a tombstone, "+
			"compaction", e.table.TopicName, cli.Program)
	}
	p.Line("reclaim.max.dead.age.ms bounds how long deleted records then stay in the bucket and in restore points")
	p.Line("earlier restore points and backups still have the records and the rows: delete those backups, and erase again after a restore")
}

func (e *erasure) printResumption(p *output.Printer) {
	if e.table.State == ops.TableActive || e.table.State == ops.TableDetached {
		return
	}
	p.Linef("the table is %s, and lacks %s of its topic; it adds those records when it is resumed, so erase again then",
		e.table.State, output.Counted(tables.BacklogOf(e.table).Records, "offset"))
}
