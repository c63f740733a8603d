package scrub

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/archive/walk"
)

// maxUnlistedRanges bounds backlog.UnlistedFiles.
const maxUnlistedRanges = 1000

// backlog is the part of the checkpoint that records which objects the search has yet to check.
//
// Invariant: every lost object whose finding did not fit into the list is covered by the backlog. HasMore is cleared only when the backlog
// is empty, so the status reports a loss until the last of these objects has been repaired or listed.
type backlog struct {
	// HasMore means that the list has overflowed since the backlog was last empty.
	HasMore bool `json:"has_more,omitzero"`
	// Search holds, for each remaining scan for missing objects, the file ID after which the scan continues. The first scan is active, and
	// each scan ends at the newest file. The last scan began, or will begin, at the oldest file.
	Search []uint64 `json:"search,omitempty"`
	// UnlistedFiles covers the corrupt and unreadable data objects that did not fit into the list. The ranges are sorted and disjoint.
	UnlistedFiles []fileRange `json:"unlisted_files,omitempty"`
	// UnlistedTables holds the directories of the tables with a file that did not fit into the list.
	UnlistedTables []string `json:"unlisted_tables,omitempty"`
}

// fileRange is an inclusive range of file IDs.
type fileRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

func (b backlog) isEmpty() bool { return len(b.Search)+len(b.UnlistedFiles)+len(b.UnlistedTables) == 0 }

func (b backlog) clone() backlog {
	return backlog{b.HasMore, slices.Clone(b.Search), slices.Clone(b.UnlistedFiles), slices.Clone(b.UnlistedTables)}
}

func (b backlog) equal(other backlog) bool {
	return b.HasMore == other.HasMore &&
		slices.Equal(b.Search, other.Search) &&
		slices.Equal(b.UnlistedFiles, other.UnlistedFiles) &&
		slices.Equal(b.UnlistedTables, other.UnlistedTables)
}

// addMissing starts a search for the objects that were lost together with a missing object, unless a remaining scan will reach the missing
// object. If the last scan has passed the object, the loss is new, and the search starts again.
func (b *backlog) addMissing(fileID uint64) {
	if len(b.Search) == 0 || fileID <= b.Search[len(b.Search)-1] {
		b.Search = []uint64{fileID, 0}
	}
}

// addUnlisted covers an object whose finding did not fit into the list.
func (b *backlog) addUnlisted(f Finding) {
	b.HasMore = true
	switch folder := folderOf(f.ObjectKey); {
	case f.FileID == 0:
		if !slices.Contains(b.UnlistedTables, folder) {
			b.UnlistedTables = append(b.UnlistedTables, folder)
		}
	case f.Kind == string(walk.Missing):
		b.addMissing(f.FileID)
	default:
		b.UnlistedFiles = withFile(b.UnlistedFiles, f.FileID)
	}
}

// withFile adds a file ID to sorted ranges. If that makes too many ranges, the two closest ranges are joined, so that the search downloads
// as few intact objects as possible.
func withFile(ranges []fileRange, id uint64) []fileRange {
	at, _ := slices.BinarySearchFunc(ranges, id, func(r fileRange, id uint64) int { return cmp.Compare(r.Last, id) })
	if at < len(ranges) && ranges[at].First <= id {
		return ranges
	}
	ranges = slices.Insert(ranges, at, fileRange{id, id})
	if len(ranges) <= maxUnlistedRanges {
		return ranges
	}
	gapBefore := func(i int) uint64 { return ranges[i].First - ranges[i-1].Last }
	closest := 1
	for i := 2; i < len(ranges); i++ {
		if gapBefore(i) < gapBefore(closest) {
			closest = i
		}
	}
	ranges[closest-1].Last = ranges[closest].Last
	return slices.Delete(ranges, closest, closest+1)
}
