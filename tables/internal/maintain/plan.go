// Package maintain keeps a table cheap to query and to commit to: it merges small files and manifests, and drops expired days.
//
// A commit of new rows adds an open manifest. A pass reads the open manifests, and moves each file that needs no more merging to a
// settled one. So its cost follows what has been added since the last pass, and not the size of the table.
package maintain

import (
	"cmp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

const (
	// maxOpenManifests is the number of commits between two passes.
	maxOpenManifests = 16
	// manifestFiles is the size of a full manifest. With so many files in open ones, no day but the present one is waited for.
	manifestFiles = 1024
	// maxReadFiles bounds the entries that a pass reads of open manifests, and as many of settled ones.
	maxReadFiles = 4096
	// maxMergedFiles bounds the files that a pass merges.
	maxMergedFiles = 1024
	// minTier is the fewest files that are merged while their day still gets rows.
	minTier = 16
	// QuietFor is how long a past day must have had no new file to count as finished.
	QuietFor = time.Hour
)

// Rules are what decides on a table's maintenance.
type Rules struct {
	Now time.Time
	// FileBytes is the size up to which files are merged. A file below half of it is small.
	FileBytes int64
	// FirstDay is the oldest day that retention keeps.
	FirstDay iceberg.Day
	// ExpireBefore is the time of the oldest snapshot that is kept.
	ExpireBefore time.Time
	// Damaged has the paths that cannot be read. They are left as they are.
	Damaged map[string]bool
	// RedoBelow is the sequence number below which files wait for a rewrite or an erasure, which no merge may anticipate.
	RedoBelow int64
}

func (r *Rules) today() iceberg.Day { return iceberg.DayOf(r.Now.UnixMilli()) }

// isUrgent reports whether a manifest must be rewritten although it may be settled.
func (r *Rules) isUrgent(folder *iceberg.Folder, m *iceberg.Manifest) bool {
	first, _ := m.Days()
	return first < r.FirstDay || folder.HasMoved(m)
}

// needsCommit reports whether the metadata alone needs a new version. The old snapshots of an idle table keep files that it has dropped.
func (r *Rules) needsCommit(folder *iceberg.Folder, t *iceberg.Table) bool {
	hasExpired := len(t.Snapshots) > 1 && t.Current().TimestampMs < r.ExpireBefore.UnixMilli()
	return t.Repaired != nil || t.Location != folder.URL || hasExpired
}

// IsDue reports whether a pass may change a table. It reads no file. A day finishes without a commit, so a past day in an open manifest
// counts only once in QuietFor after the pass at lastPass.
func (r *Rules) IsDue(folder *iceberg.Folder, t *iceberg.Table, lastPass time.Time) bool {
	if t.Schema().IsKeyed { // it has few files, and each commit can make any of them wasteful
		return t.Current().TimestampMs >= lastPass.UnixMilli() || r.needsCommit(folder, t)
	}
	var manifests, files int
	for _, m := range t.Live() {
		first, last := m.Days()
		hasOtherDays := first != r.today() || last != r.today()
		switch {
		case r.Damaged[folder.PathOf(&m)]:
		case r.isUrgent(folder, &m), m.IsOpen() && hasOtherDays && r.Now.Sub(lastPass) >= QuietFor:
			return true
		case m.IsOpen():
			manifests++
			files += m.Files()
		}
	}
	return manifests >= maxOpenManifests || files >= manifestFiles || r.needsCommit(folder, t)
}

// file is an entry during a pass.
type file struct {
	iceberg.Entry
	settled bool
	erased  *datafile.Positions // the rows that an erasure has found in it, or nil
}

func (r *Rules) isSmall(f *file) bool { return f.File.Bytes < r.FileBytes/2 && r.mayMerge(f) }

func (r *Rules) mayMerge(f *file) bool {
	hasDamagedDeletes := f.Deletes != nil && r.Damaged[f.Deletes.File.Path]
	return !r.Damaged[f.File.Path] && !hasDamagedDeletes && !r.awaitsRedo(f)
}

func (r *Rules) awaitsRedo(f *file) bool { return f.SnapshotID != 0 && f.SequenceNumber < r.RedoBelow }

// isQuiet reports whether a file was written at least QuietFor ago.
func (r *Rules) isQuiet(f *file) bool {
	origin, _ := iceberg.OriginOf(f.File.Path)
	return r.Now.Sub(origin.Time).Abs() >= QuietFor
}

// pick returns the small files of one day that are to become one, within maxBytes and maxFiles. Until the day is finished, no file is
// merged that is larger than the others together. A row is therefore rewritten only a few times.
func pick(small []*file, finished bool, maxBytes int64, maxFiles int) []*file {
	slices.SortFunc(small, func(a, b *file) int { return cmp.Compare(a.File.Bytes, b.File.Bytes) })
	var count int
	var sum int64
	for count < min(len(small), maxFiles) && sum+small[count].File.Bytes <= maxBytes {
		sum += small[count].File.Bytes
		count++
	}
	fillsFile := count < len(small) && sum > maxBytes/2
	for !finished && count > 0 && 2*small[count-1].File.Bytes > sum {
		count--
		sum -= small[count].File.Bytes
		fillsFile = false
	}
	if count < 2 || (!finished && !fillsFile && count < minTier) {
		return nil
	}
	picked := small[:count]
	// In the order in which they were written, so that the statistics of row groups stay narrow.
	slices.SortFunc(picked, func(a, b *file) int { return cmp.Compare(a.FileSequenceNumber, b.FileSequenceNumber) })
	return picked
}
