package maintain

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

const (
	// searches is how many files are searched at a time.
	searches = 4
	// maxSearching ends a pass, so that new rows get their turn.
	maxSearching = 20 * time.Second
)

// Finder returns the rows of a file that are to be erased.
type Finder func(context.Context, *iceberg.DataFile) (*datafile.Positions, error)

// Erase runs a pass that searches some of the files from before Rules.RedoBelow. It replaces each that has such rows, and each that
// has deleted rows, since those may be earlier versions of them. It has More unless they were the last.
func Erase(ctx context.Context, job *Job, find Finder) (Result, error) {
	p, old, err := beginRedo(ctx, job)
	if err != nil {
		return Result{}, err
	}
	began := time.Now()
	var merges []*merge
	bytesLeft := p.FileBytes
	for files := range slices.Chunk(old, searches) {
		if bytesLeft <= 0 || len(merges) >= maxMergedFiles || time.Since(began) > maxSearching {
			p.more = true
			break
		}
		if err := search(ctx, files, find); err != nil {
			return Result{}, err
		}
		for _, f := range files {
			switch {
			case f.erased.Len() == 0 && f.Deletes == nil:
				f.SequenceNumber = p.RedoBelow // no delete file applies to it, so this only marks it as searched
			case bytesLeft > 0:
				merges = append(merges, &merge{day: f.File.Partition.Day, inputs: []*file{f}, settles: f.settled})
				bytesLeft -= f.File.Bytes
			default:
				p.more = true
			}
		}
	}
	if err := p.mergeEach(ctx, merges); err != nil {
		return Result{}, err
	}
	result := p.result()
	if p.totals.Rows != job.Totals.Rows {
		result.Change.Operation = iceberg.Overwrite
	}
	return result, nil
}

func search(ctx context.Context, files []*file, find Finder) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, f := range files {
		group.Go(func() (err error) {
			f.erased, err = find(ctx, &f.File)
			return err
		})
	}
	return group.Wait()
}
