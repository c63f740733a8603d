package erase

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

const (
	// maxSearching limits how long a pass searches, so that the conversion of new records is not blocked.
	maxSearching = 20 * time.Second
	// maxCandidates bounds the current files that a pass searches.
	maxCandidates = 4096
)

// Pass runs one pass of an erasure. A pass searches some of the files with a sequence number below job.RedoBelow, which existed when the
// erasure began, and advances the progress in at. The current files come first, and then the history. The resulting change replaces the
// current files with a match, and expires the snapshots up to the last snapshot with a match. The result has More set until the erasure is
// complete.
func (s *Search) Pass(ctx context.Context, job *maintain.Job, at *iceberg.Search) (maintain.Result, error) {
	until := time.Now().Add(maxSearching)
	var found maintain.Erasure
	if !at.IsInHistory {
		if err := s.searchCurrent(ctx, job, at, &found, until); err != nil {
			return maintain.Result{}, err
		}
	}
	history := History{Folder: job.Folder, Table: job.Table, Below: job.RedoBelow, At: at.History}
	switch {
	case !found.IsEmpty(): // all earlier snapshots expire, so they need no search
		history.Last = job.Table.Current()
		history.IsDone = at.IsInHistory
	case at.IsInHistory:
		if err := s.SearchHistory(ctx, &history, until); err != nil {
			return maintain.Result{}, err
		}
	}
	at.History = history.At
	// The search cannot find all earlier versions of a matching row in an upsert table. TakesDeleted then makes the erasure remove all
	// deleted rows and all earlier snapshots.
	at.TakesDeleted = at.TakesDeleted || history.hasOtherVersions
	if at.TakesDeleted {
		found.TakesDeleted = true
		history.Last = job.Table.Current()
	}
	result, err := maintain.Erase(ctx, job, &found)
	if err != nil {
		return result, err
	}
	if history.Last != nil {
		result.Change.ExpireThrough = history.Last.SequenceNumber
	}
	result.More = result.More || !history.IsDone
	return result, nil
}

// searchCurrent searches the next current files, and adds their matches to found, up to as many as one pass can remove. at.TakesDeleted is
// set if the search may have missed earlier versions of a matching row, so that all deleted rows must be removed too.
func (s *Search) searchCurrent(ctx context.Context, job *maintain.Job, at *iceberg.Search, found *maintain.Erasure, until time.Time) error {
	candidates, areAll, err := maintain.NextCandidates(ctx, job, at.After, maxCandidates)
	if err == nil && s.schema.IsKeyed {
		err = addDeletes(ctx, job, candidates)
	}
	if err != nil {
		return err
	}
	for some := range slices.Chunk(candidates, searches) {
		var entries []iceberg.Entry
		for _, c := range some {
			entries = append(entries, c.Entry)
		}
		matches, err := s.findEach(ctx, job.Folder, entries, false)
		if err != nil {
			return err
		}
		for i, c := range some {
			// If the pass is full, stop before at.After moves past this file, so that the next pass searches the file again.
			if matches[i].rows.Len() > 0 && !found.Add(&job.Rules, c.Manifest, &c.File, matches[i].rows) {
				return nil
			}
			at.TakesDeleted = at.TakesDeleted || matches[i].hasOtherVersions
			at.After = c.File.Path
		}
		if time.Now().After(until) {
			return nil
		}
	}
	at.IsInHistory = areAll
	return nil
}

// addDeletes attaches the delete files to the candidates of an upsert table. Delete files are listed in separate manifests.
func addDeletes(ctx context.Context, job *maintain.Job, candidates []maintain.Candidate) error {
	files, err := job.Folder.ReadFiles(ctx, job.Table)
	deletes := map[string]*iceberg.Entry{}
	for _, e := range files {
		deletes[e.File.Path] = e.Deletes
	}
	for i := range candidates {
		candidates[i].Deletes = deletes[candidates[i].File.Path]
	}
	return err
}
