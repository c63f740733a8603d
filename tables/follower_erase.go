package tables

import (
	"cmp"
	"context"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/erase"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// An erasure removes the rows with certain keys or values, for example for a GDPR request. An erasure begins once the table has all records
// from before the request. The erasure ends after searching all files that existed at the beginning, including the files of earlier
// snapshots. Rows of later records are recognized by their offsets, and are kept.
//
// The table is never rewound to a version from before the end of an erasure. The topic remembers the erasure for later tables, and for
// the records that a paused table has not read.

// hasAllBefore reports whether a table has all stable records that an erasure covers, which are the records below the erasure's end offsets
// (e.Ends). The result is always true for a table that is not active, because such a table gets no more records.
func hasAllBefore(t *ops.DescribeTableResponse, e *ops.TableErasure) bool {
	isMissingRecords := func(p ops.TablePartition) bool {
		return int(p.Partition) < len(e.Ends) && p.Offset < min(p.EndOffset, e.Ends[p.Partition])
	}
	return t.State != ops.TableActive || !slices.ContainsFunc(t.Partitions, isMissingRecords)
}

// erasureEnds returns, by partition, the first offset that an upsert table's oldest pending erasure does not cover. It returns nil if no
// erasure is pending, or if the table is not an upsert table. t.Erasures counts the requested erasures, and t.Erased the finished erasures.
// A round needs the offsets because a later record could inherit a value that must be erased (see convert.Run).
func (f *follower) erasureEnds(ctx context.Context, t *ops.DescribeTableResponse) ([]int64, error) {
	if t.Erased == t.Erasures || !isKeyed(&t.TableInfo) {
		return nil, nil
	}
	waiting, err := f.Plane.GetTableErasures(ctx, &ops.GetTableErasuresRequest{TableID: f.id})
	if err != nil || len(waiting.Erasures) == 0 {
		return nil, cmp.Or(err, errTableChanged)
	}
	return waiting.Erasures[0].Ends, nil
}

// erase runs one pass of the requested erasures. erase returns errTableChanged while the table is still missing records that the oldest
// erasure covers. The progress is kept in the table's metadata (Tasks), where Erasing is the number of the last request that the running
// erasure serves.
func (f *follower) erase(ctx context.Context, t *ops.DescribeTableResponse) error {
	waiting, err := f.Plane.GetTableErasures(ctx, &ops.GetTableErasuresRequest{TableID: f.id})
	if err != nil {
		return err
	}
	tasks := f.table.Tasks
	// No erasure is running, so begin an erasure, which must search all existing files. These files have sequence numbers below RedoBelow.
	// The erasure serves the requests up to the last request for which the table has all covered records.
	if tasks.RedoBelow == 0 {
		tasks.RedoBelow = f.table.Current().SequenceNumber + 1
		for _, e := range waiting.Erasures {
			if e.Number <= t.Erasures && hasAllBefore(t, &e) {
				tasks.Erasing = e.Number
			}
		}
		tasks.BeginNamingEmptied()
	}
	served := slices.DeleteFunc(waiting.Erasures, func(e ops.TableErasure) bool { return e.Number > tasks.Erasing })
	if len(served) == 0 {
		return errTableChanged
	}
	search := erase.NewSearch(f.id, f.table.Schema(), served)
	// Record the inferred columns in which erased rows had values, so that a later rewrite can drop the columns that are now empty.
	namesEmptied := convert.Infers(t.Config)
	if namesEmptied {
		search.NameEmptiedColumns()
	}
	if t.RemembersErasures {
		search.CollectKeys()
	}
	pass := f.maintenance(t, iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID()))
	pass.RedoBelow = tasks.RedoBelow
	result, err := search.Pass(ctx, pass, &tasks.Search)
	if err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	if namesEmptied {
		tasks.NameEmptied(search.EmptiedColumns())
	}
	change := result.Change
	change.Totals.Erased += t.Totals.Rows - change.Totals.Rows
	if !result.More {
		tasks.RedoBelow = 0
		tasks.Erased = tasks.Erasing
		tasks.Search = iceberg.Search{}
	}
	change.Tasks = &tasks
	return f.commit(ctx, t, change, &ops.CommitTableRequest{ErasedKeys: search.ErasedKeys()})
}
