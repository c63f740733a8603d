package tables

import (
	"context"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/must"
)

// This file gives another workload the table, its producers and its check.

// StartProducers creates the table's topic unless it exists, and writes to it until stop is called.
func StartProducers(ctx context.Context, brokers []string) (stop func()) {
	createTopic(ctx, brokers, topicconfig.ModeAppend)
	return startClients(ctx, brokers, &values{}).stop
}

// Check fails unless the current version has all files of its snapshots, and exactly the committed records below its offsets. It
// returns the number of rows. The cluster must not delete those files meanwhile.
func Check(ctx context.Context, brokers []string, control *api.Client, objects objectstore.Store) int {
	t := Describe(ctx, control)
	folder := newFiles(objects, t)
	var rows []row
	must.In("the table's files", func() { rows = folder.rows(ctx, folder.load(ctx, t.Metadata)) })
	c := openClients(ctx, brokers, nil)
	defer c.stop()
	c.consumeTo(ctx, offsetsOf(t))
	found := report.Violations{}
	expected := expectation{consumed: c.consumed, offsets: offsetsOf(t)}
	expected.compare(rows, found)
	must.Hold(len(found) == 0, "%s", strings.Join(found.Lines(), "; "))
	return len(rows)
}
