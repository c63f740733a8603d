package convert

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// EmptySearch finds the inferred columns that have no value in any of a table's files, so that a rewrite can drop them.
type EmptySearch struct {
	folder *iceberg.Folder
	table  *iceberg.Table
	// empty has the ids of the candidates for which the search has found no value so far.
	empty map[int]bool
	// mayDropField reports whether a field may lose its only column.
	mayDropField func(id int) bool
	// schemaIDs holds the ids of the columns _kafka.schema_id and _kafka.schema_name. If any row has a value there, the table's columns are
	// not all inferred, and no column is dropped.
	schemaIDs []int
	// byPath has the ids of the candidates, by the spelling key of their paths.
	byPath map[string][]int
}

// NewEmptySearch returns a search for inferred columns without any value, which a rewrite can drop. A field may lose its only column in two
// cases: to free a column in a table at its column limit, or to remove a field name that erased rows left behind. In any other case,
// dropping the column would only break queries.
func NewEmptySearch(folder *iceberg.Folder, table *iceberg.Table, config map[string]string) *EmptySearch {
	schema := table.Schema()
	isFull := schema.IsFull()
	s := &EmptySearch{folder: folder, table: table, mayDropField: func(id int) bool { return isFull || table.MayHaveEmptied(id) }}
	if Infers(config) {
		s.empty = schema.DropCandidates(s.mayDropField)
	}
	s.byPath = map[string][]int{}
	for _, path := range schema.Paths(func(c *columns.Column) bool { return s.empty[c.ID] }) {
		key := declared.SpellingKey(path)
		for _, c := range schema.Find(path) {
			s.byPath[key] = append(s.byPath[key], c.Leaves()[0].ID)
		}
	}
	for _, c := range slices.Concat(schema.Find("_kafka.schema_id"), schema.Find("_kafka.schema_name")) {
		s.schemaIDs = append(s.schemaIDs, c.ID)
	}
	return s
}

// Dropped returns the ids of the primitive columns that the rewrite drops, based on the files read so far.
func (s *EmptySearch) Dropped() map[int]bool {
	return s.table.Schema().Dropped(s.empty, s.mayDropField)
}

// Run looks for columns without any value in the Parquet footers of the table's files, except for the first skip files. If pauses returns
// true, Run stops early and returns the skip value for the next call. Run returns 0 when the search is complete.
func (s *EmptySearch) Run(ctx context.Context, skip int, pauses func() bool) (next int, _ error) {
	if len(s.empty) == 0 {
		return 0, nil
	}
	var batch []iceberg.Entry
	next = skip
	err := s.folder.EachFile(ctx, s.table, skip, func(e *iceberg.Entry) error {
		batch = append(batch, *e)
		// Collect as many files as can be read concurrently.
		if len(batch) < uploads {
			return nil
		}
		err := s.search(ctx, batch)
		next += len(batch)
		batch = nil
		hasEnough := len(s.empty) == 0 || pauses()
		if err == nil && hasEnough {
			return errSearchDone
		}
		return err
	})
	switch {
	case err == nil:
		return 0, s.search(ctx, batch)
	case !errors.Is(err, errSearchDone):
		return 0, err
	case len(s.empty) == 0:
		return 0, nil
	}
	return next, nil
}

// search reads files concurrently, and removes the columns with values in the files from the candidates for dropping. If a row has a schema
// id or name, not all columns are inferred, and no candidate remains.
func (s *EmptySearch) search(ctx context.Context, files []iceberg.Entry) error {
	filled := make([][]int, len(files))
	err := inParallel(ctx, len(files), func(ctx context.Context, i int) (err error) {
		filled[i], err = s.filledIn(ctx, &files[i])
		if err != nil {
			return err
		}
		strays, err := s.straysIn(ctx, &files[i], filled[i])
		filled[i] = append(filled[i], strays...)
		return err
	})
	for _, id := range slices.Concat(filled...) {
		delete(s.empty, id)
		if slices.Contains(s.schemaIDs, id) {
			clear(s.empty)
		}
	}
	return err
}

// filledIn returns the ids of the columns in which a file has values. The footer's statistics include the deleted rows of an upsert table,
// so in a file with deleted rows filledIn scans the live rows of the columns still believed to be empty (s.empty).
func (s *EmptySearch) filledIn(ctx context.Context, e *iceberg.Entry) ([]int, error) {
	filled, err := datafile.FilledColumns(s.folder.SourceOf(ctx, &e.File))
	if err != nil || e.Deletes == nil {
		return filled, iceberg.AsDamage(&e.File, err)
	}
	selected := s.table.Schema().Root.Select(func(c *columns.Column) bool { return s.empty[c.ID] && slices.Contains(filled, c.ID) })
	if selected == nil {
		return filled, nil
	}
	deleted, err := s.folder.ReadDeletes(ctx, e)
	if err != nil {
		return nil, err
	}
	live, err := s.folder.FilledColumns(ctx, &e.File, selected, deleted.Others(e.File.Rows))
	return append(slices.DeleteFunc(filled, func(id int) bool { return s.empty[id] }), live...), err
}

// straysIn returns the ids of the candidates whose fields have values in a file's _kafka.other_fields. Such a column must stay, because a
// rewrite can restore those values only to an existing column, and a later column of the field would silently lack them. filled lists the
// columns in which the file has values.
func (s *EmptySearch) straysIn(ctx context.Context, e *iceberg.Entry, filled []int) ([]int, error) {
	root := s.table.Schema().Root
	otherFields := root.Children[columns.Kafka].Children[columns.OtherFields]
	if !slices.Contains(filled, otherFields.ID) {
		return nil, nil
	}
	deleted, err := s.folder.ReadDeletes(ctx, e)
	if err != nil {
		return nil, err
	}
	found := map[int]bool{}
	selected := root.Select(func(c *columns.Column) bool { return c == otherFields })
	err = s.folder.Scan(ctx, &e.File, selected, datafile.Selection{Only: deleted.Others(e.File.Rows)}, func(row *iceberg.Row) error {
		missed.EachValue(row.Value.Items[0].Items[0].Bytes, func(path []string, _ jsontext.Value) bool {
			for _, id := range s.byPath[declared.SpellingKey(strings.Join(path, "."))] {
				found[id] = true
			}
			return true
		})
		return nil
	})
	return slices.Collect(maps.Keys(found)), err
}
