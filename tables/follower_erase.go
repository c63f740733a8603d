package tables

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/erase"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// An erasure begins once the table has all records from before the request, and ends when it has searched all files of that moment.
// It spares the rows of later records by their offsets.
// The table never goes back to a version before that end. So no record is converted again that the erasure should have met, and
// nothing of it has to be remembered.

// hasAllBefore reports whether a table has the records that were appended up to a time. One that is not active gets no more.
func hasAllBefore(t *ops.DescribeTableResponse, ms int64) bool {
	backlog := BacklogOf(t)
	return t.State != ops.TableActive || backlog.Since.IsZero() || backlog.Since.UnixMilli() > ms
}

// erase runs one pass of the erasures that users have asked for.
func (f *follower) erase(ctx context.Context, t *ops.DescribeTableResponse) error {
	waiting, err := f.Plane.GetTableErasures(ctx, &ops.GetTableErasuresRequest{TableID: f.id})
	if err != nil {
		return err
	}
	tasks := f.table.Tasks
	if tasks.RedoBelow == 0 {
		tasks.RedoBelow = f.table.Current().SequenceNumber + 1
		for _, e := range waiting.Erasures {
			if e.Number <= t.Erasures && hasAllBefore(t, e.RequestedAt) {
				tasks.Erasing = e.Number
			}
		}
	}
	served := slices.DeleteFunc(waiting.Erasures, func(e ops.TableErasure) bool { return e.Number > tasks.Erasing })
	if len(served) == 0 {
		return errOvertaken
	}
	search := erase.NewSearch(f.id, f.table.Schema(), served)
	pass := f.maintenance(t, iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID()))
	pass.RedoBelow = tasks.RedoBelow
	result, err := maintain.Erase(ctx, pass, func(ctx context.Context, file *iceberg.DataFile) (*datafile.Positions, error) {
		found, err := search.Find(ctx, f.folder, file)
		return &found.Rows, err
	})
	if err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	change := result.Change
	change.Totals.Erased += t.Totals.Rows - change.Totals.Rows
	if !result.More {
		tasks.RedoBelow = 0
		tasks.Erased = tasks.Erasing
		change.ExpireAll = true
	}
	change.Tasks = &tasks
	return f.commit(ctx, t, change, &ops.CommitTableRequest{})
}
