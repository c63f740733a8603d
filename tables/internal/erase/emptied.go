package erase

import (
	"context"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// emptied collects the columns in which erased rows had values. The names of such columns may have come from the erased rows alone.
type emptied struct {
	mu  sync.Mutex
	ids []int
}

// add records the columns in which the given rows of a file have values.
func (e *emptied) add(
	ctx context.Context, folder *iceberg.Folder, file *iceberg.DataFile, schema *columns.Schema, rows *datafile.Positions,
) error {
	ids, err := folder.FilledColumns(ctx, file, schema.Root, rows)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ids = slices.Compact(slices.Sorted(slices.Values(append(e.ids, ids...))))
	return err
}

// NameEmptiedColumns makes the search record the columns in which the matching rows have values, which EmptiedColumns requires. The search
// then reads all columns of the matching rows.
func (s *Search) NameEmptiedColumns() { s.emptied = &emptied{} }

// EmptiedColumns returns the ids of the columns in which the matching rows had values, and of the columns whose name equals a wanted key or
// value. The next rewrite drops such a column if the column is inferred and is then empty, because a column's name may be personal data.
func (s *Search) EmptiedColumns() []int {
	if s.emptied == nil {
		return nil
	}
	return append(s.schema.LeavesNamedBy(s.isWantedName()), s.emptied.ids...)
}
