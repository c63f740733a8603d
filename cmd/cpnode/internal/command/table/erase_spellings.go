package table

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
)

// A broker of release 0.8.0 covers only the spellings that an erasure lists. Below feature level 13, a node therefore reports the other
// spellings on request, and the command lists them.

// maxErasureColumns is the most paths that an erasure request can have.
const maxErasureColumns = 8

// findOtherSpellings returns the other spellings of the erasure's columns, if any of them has a value that is to be erased.
func (e *erasure) findOtherSpellings(ctx context.Context, columns []string) (paths []string, _ error) {
	hasMatch := false
	for i := 0; i < len(e.parts) && len(columns) > 0; i++ {
		request := &api.CountTableRowsRequest{TableID: e.table.TableID, Columns: columns, Digests: e.parts[i].digests, OtherSpellings: true}
		for more := true; more; more = request.After != "" {
			page, err := e.s.CountTableRows(ctx, request)
			if err != nil {
				return nil, err
			}
			hasMatch = hasMatch || page.Rows > 0 || page.HistoryThrough != 0
			paths = append(paths, page.Columns...)
			request.After = page.Next
		}
	}
	if !hasMatch {
		return nil, nil
	}
	return slices.Compact(slices.Sorted(slices.Values(paths))), nil
}

// countAllSpellings counts the rows. It adds the other spellings of the columns to the erasure.
func (e *erasure) countAllSpellings(ctx context.Context) error {
	others, err := e.findOtherSpellings(ctx, e.columns)
	if err != nil {
		return err
	}
	given := len(e.columns)
	e.columns = fitColumns(e.columns, others)
	if err := e.count(ctx); err != nil {
		return err
	}
	// A count replaces the name of a member of _kafka.other_fields with the name of a column that has another spelling.
	counted := e.result.Columns
	e.result.Columns = fitColumns(nil, slices.Concat(counted[:min(given, len(counted))], others, counted))
	slices.Sort(e.result.Columns)
	return nil
}

// fitColumns appends further paths to an erasure's paths, as far as a request has capacity. checkOtherSpellings reports the values that
// remain under an omitted path.
func fitColumns(paths, further []string) []string {
	for _, path := range further {
		if len(paths) < maxErasureColumns && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// checkOtherSpellings searches again after the erasure has ended. The rows may have matched in both spellings, and the records that the
// table lacked at the count may have brought a new spelling.
func (e *erasure) checkOtherSpellings(ctx context.Context) (err error) {
	if e.result.Ended {
		e.result.OtherSpellings, err = e.findOtherSpellings(ctx, e.result.Columns)
	}
	if err != nil {
		return fmt.Errorf("the rows are erased, but other spellings of the columns cannot be searched; run the command again: %w", err)
	}
	return nil
}

func describeSpellings(paths []string) string {
	return "the values are also in fields with another spelling: " + strings.Join(paths, ", ")
}
