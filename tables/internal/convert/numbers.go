package convert

import (
	"context"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// ExactSplits returns the splits whose integers can all be converted to doubles exactly. A split is a field that has both an integer column
// and a double column. ExactSplits scans the integer columns of the given files. Only the returned splits may be joined automatically,
// because joining any other split could change a value.
func ExactSplits(
	ctx context.Context, folder *iceberg.Folder, schema *columns.Schema, splits []columns.NumberSplit, files []iceberg.Entry,
) ([]columns.NumberSplit, error) {
	idOf := func(split columns.NumberSplit) int { return split.Whole.Leaves()[0].ID }
	selected := schema.Root.Select(func(c *columns.Column) bool {
		return slices.ContainsFunc(splits, func(split columns.NumberSplit) bool { return idOf(split) == c.ID })
	})
	var tooLarge sync.Map // the ids of the columns with an integer that is too large
	err := inParallel(ctx, len(files), func(ctx context.Context, i int) error {
		return folder.Scan(ctx, &files[i].File, selected, datafile.Selection{}, func(row *iceberg.Row) error {
			findLargeNumbers(row.Type, &row.Value, &tooLarge)
			return nil
		})
	})
	return slices.DeleteFunc(slices.Clone(splits), func(split columns.NumberSplit) bool {
		_, hasLarge := tooLarge.Load(idOf(split))
		return hasLarge
	}), err
}

// findLargeNumbers adds to columnIDs each column within v with an integer that a double cannot hold exactly.
func findLargeNumbers(t *datum.Type, v *datum.Value, columnIDs *sync.Map) {
	for i := range v.Items {
		// The items of a list or a map repeat the type's fields.
		f := &t.Fields[i%len(t.Fields)]
		if !columns.FitsDouble(v.Items[i].Int) {
			columnIDs.Store(f.ColumnID, true)
		}
		findLargeNumbers(f.Type, &v.Items[i], columnIDs)
	}
}

// Retype copies the file of each entry to the schema joined, in which JoinNumbers has replaced a field's integer and double columns with
// one column. Unlike Rewrite, Retype copies only the stored cells, and decodes no raw record value.
func Retype(ctx context.Context, job *Job, entries []iceberg.Entry, joined *columns.Schema) ([]iceberg.Entry, error) {
	files, err := loadAll(ctx, job.Folder, entries)
	if err != nil {
		return nil, err
	}
	w := &rewriter{Job: job}
	result, err := w.replaceAll(ctx, files, joined)
	return result.Entries, err
}
