package layout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// Base is a backup of the state at one index.
type Base struct {
	Index  uint64
	TimeMs int64  // when the base was taken; the base contains no later entry
	Nonce  string // distinguishes bases that two leaders take at the same index
	Parts  int    // the number of parts according to the manifest; 0 without a manifest
	listed []int  // the numbers of the parts that exist, in order
	Size   int64
	PutAt  time.Time // when the manifest was uploaded, by the store's clock; set only by a listing
}

// complete reports whether the base has its manifest and all of its parts.
func (b *Base) complete() bool {
	return b.Parts > 0 && len(b.listed) == b.Parts && b.listed[b.Parts-1] == b.Parts-1
}

// Segment describes an archived sequence of consecutive log entries.
type Segment struct {
	First, Last uint64
	timeMs      int64
	Size        int64
	// Stored is the index up to which the archive had no gap when this segment's upload began. It is 0 unless earlier segments were
	// still being uploaded.
	Stored uint64
	PutAt  time.Time // the upload time by the store's clock; set only by a listing
}

// Catalog is the listing of one cluster's archive.
type Catalog struct {
	At               Location
	Bases            []Base    // sorted by index; includes incomplete bases
	Segments         []Segment // sorted by first index
	Floors           []uint64  // ascending
	Ended, Abandoned bool
	Forked           bool
}

// Catalog lists the archive of a cluster.
func (b Bucket) Catalog(ctx context.Context, cluster string) (*Catalog, error) {
	c := &Catalog{At: Location(cluster)}
	return c, b.List(ctx, c.At.Prefix(), ListTimeout, c.add)
}

// add records one listed object in the catalog, and ignores unknown keys. Objects must be added in key order.
func (c *Catalog) add(name string, o objectstore.Object) {
	// The submatches are FIRST, LAST, TIME and STORED for a segment, and INDEX for a floor. For a base, they are INDEX, TIME, NONCE, then
	// "complete-" if the object is the manifest, and last the part's number or the manifest's count of parts.
	if m := segmentName.FindStringSubmatch(name); m != nil {
		c.Segments = append(c.Segments, Segment{number(m[1]), number(m[2]), int64(number(m[3])), o.Size, number(m[4]), o.ModifiedAt})
	} else if m := floorName.FindStringSubmatch(name); m != nil {
		c.Floors = append(c.Floors, number(m[1]))
	} else if m := baseName.FindStringSubmatch(name); m != nil {
		if n := len(c.Bases); n == 0 || c.Bases[n-1].Nonce != m[3] {
			c.Bases = append(c.Bases, Base{Index: number(m[1]), TimeMs: int64(number(m[2])), Nonce: m[3]})
		}
		b := &c.Bases[len(c.Bases)-1]
		if m[4] != "" {
			b.Parts = int(number(m[5]))
			b.PutAt = o.ModifiedAt
		} else {
			b.listed = append(b.listed, int(number(m[5])))
			b.Size = b.Size + o.Size
		}
	}
	c.Ended = c.Ended || name == "ended"
	c.Abandoned = c.Abandoned || name == "abandoned"
	c.Forked = c.Forked || name == "forked"
}

// AddSegment inserts a segment, replacing any segment with the same key.
func (c *Catalog) AddSegment(s Segment) {
	c.Segments = slices.DeleteFunc(c.Segments, func(old Segment) bool {
		return old.First == s.First && old.Last == s.Last && old.timeMs == s.timeMs && old.Stored == s.Stored
	})
	i, _ := slices.BinarySearchFunc(c.Segments, s.First, func(s Segment, first uint64) int { return cmp.Compare(s.First, first) })
	c.Segments = slices.Insert(c.Segments, i, s)
}

// AddBase inserts a base, replacing any base with the same nonce.
func (c *Catalog) AddBase(b Base) {
	c.Bases = append(slices.DeleteFunc(c.Bases, func(other Base) bool { return other.Nonce == b.Nonce }), b)
	slices.SortStableFunc(c.Bases, func(x, y Base) int { return cmp.Compare(x.Index, y.Index) })
}

// Floor returns the oldest index that may be restored, or 0 if no floor is set.
func (c *Catalog) Floor() uint64 {
	if len(c.Floors) == 0 {
		return 0
	}
	return slices.Max(c.Floors)
}

// Oldest returns the floor, and the first indexes of the oldest complete base and the oldest segment. Callers compare two results to detect
// whether the owner has meanwhile raised the floor or deleted below the floor.
func (c *Catalog) Oldest() (indexes [3]uint64) {
	indexes[0] = c.Floor()
	if bases := c.CompleteBases(); len(bases) > 0 {
		indexes[1] = bases[0].Index
	}
	if len(c.Segments) > 0 {
		indexes[2] = c.Segments[0].First
	}
	return indexes
}

// CompleteBases returns the restorable bases, the oldest first.
func (c *Catalog) CompleteBases() []Base {
	return slices.DeleteFunc(slices.Clone(c.Bases), func(b Base) bool { return !b.complete() })
}

// NewestBase returns the newest complete base for which wanted returns true.
func (c *Catalog) NewestBase(wanted func(Base) bool) (_ Base, ok bool) {
	for _, b := range slices.Backward(c.Bases) {
		if b.complete() && wanted(b) {
			return b, true
		}
	}
	return Base{}, false
}

// Tail returns the highest index in the archive, restorable or not.
func (c *Catalog) Tail() (index uint64) {
	for _, s := range c.Segments {
		index = max(index, s.Last)
	}
	newest, _ := c.NewestBase(func(Base) bool { return true })
	return max(index, newest.Index)
}

// NewestTime returns the latest time of any segment or base, in Unix ms.
func (c *Catalog) NewestTime() (timeMs int64) {
	for _, s := range c.Segments {
		timeMs = max(timeMs, s.timeMs)
	}
	for _, b := range c.Bases {
		timeMs = max(timeMs, b.TimeMs)
	}
	return timeMs
}

// SettledTail returns the highest index in the archive, like Tail, but ignores segments uploaded in parallel with an earlier segment whose
// upload never completed. A gap before the returned index is a lost segment, whereas a gap after the returned index is simply the end of
// the archive. For example, suppose that the segments 1-10 and 21-30 exist. If the second segment has a Stored of 10, the segment was
// uploaded while 11-20 was still in flight, and the result is 10. Without Stored, 11-20 was lost, and the result is 30.
func (c *Catalog) SettledTail() uint64 {
	newest, _ := c.NewestBase(func(Base) bool { return true })
	index := newest.Index
	for _, s := range c.Segments {
		// Stored is set only for a segment uploaded in parallel. Such a segment proves only that the entries up to the index Stored were
		// uploaded.
		index = max(index, cmp.Or(s.Stored, s.Last))
	}
	if chain := c.Chain(index); len(chain) > 0 {
		return chain[len(chain)-1].Last
	}
	return index
}

// Chain returns the segments containing the entries after an index, up to the first gap. A replay applies the segments in this order. The
// segments may overlap, because two leaders can upload the same entries.
func (c *Catalog) Chain(after uint64) (chain []Segment) {
	for i := 0; ; {
		// Among the segments beginning at or before the next entry, choose the segment that reaches furthest.
		best := Segment{Last: after}
		for ; i < len(c.Segments) && c.Segments[i].First <= after+1; i++ {
			if c.Segments[i].Last > best.Last {
				best = c.Segments[i]
			}
		}
		if best.Last == after {
			return chain
		}
		chain = append(chain, best)
		after = best.Last
	}
}

// Range is a sequence of log entries that can each be restored. Times are in Unix ms, and FirstTime may be later than the true time.
type Range struct {
	First     uint64
	Last      uint64
	FirstTime int64
	LastTime  int64
}

func (r Range) String() string {
	return fmt.Sprintf("index %d to %d (%s to %s)", r.First, r.Last, formatTime(r.FirstTime), formatTime(r.LastTime))
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// Ranges returns the restorable ranges, oldest first. A range is a complete base plus the following chain of segments. There are several
// ranges if entries are missing between two bases. Entries below the floor are omitted.
func (c *Catalog) Ranges() (ranges []Range) {
	floor := c.Floor()
	for _, b := range c.CompleteBases() {
		// Skip a base that the previous range already covers.
		if len(ranges) > 0 && b.Index <= ranges[len(ranges)-1].Last {
			continue
		}
		r := Range{b.Index, b.Index, b.TimeMs, b.TimeMs}
		for _, s := range c.Chain(b.Index) {
			r.Last = s.Last
			r.LastTime = max(r.LastTime, s.timeMs)
			if r.First < floor && floor <= s.Last {
				r.First = floor
				r.FirstTime = r.LastTime
			}
		}
		if r.Last >= floor {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// End returns the newest restorable index, or 0 if there is none.
func (c *Catalog) End() uint64 {
	if ranges := c.Ranges(); len(ranges) > 0 {
		return ranges[len(ranges)-1].Last
	}
	return 0
}

// DescribeRanges describes the newest restorable ranges, for use in an error message.
func DescribeRanges(ranges []Range) string {
	if len(ranges) == 0 {
		return "nothing else can be restored from this archive"
	}
	const most = 5
	var texts []string
	for _, r := range ranges[max(0, len(ranges)-most):] {
		texts = append(texts, r.String())
	}
	return "--to can restore " + strings.Join(texts, ", or ")
}

// DropBelow removes from the catalog the bases, segments and floors that no state at or after floor needs. The result is their keys, for
// the caller to delete. The newest complete base at or before the floor is kept, together with the later segments, because a restore of the
// floor's state starts from that base.
func (c *Catalog) DropBelow(floor uint64) (keys []string) {
	needed, _ := c.NewestBase(func(b Base) bool { return b.Index <= floor })
	return c.drop(func(b Base) bool { return b.Index < needed.Index }, needed.Index, floor)
}

// DropAll is like DropBelow, but removes all bases, segments and floors. The markers are kept.
func (c *Catalog) DropAll() (keys []string) {
	const all = ^uint64(0)
	return c.drop(func(Base) bool { return true }, all, all)
}

// drop removes the obsolete bases, the segments up to lastEntry and the floors below floor, and returns their keys. The keys of floors come
// last, because a floor must exist as long as any base or segment below the floor does.
func (c *Catalog) drop(obsolete func(Base) bool, lastEntry, floor uint64) (keys []string) {
	c.Bases = slices.DeleteFunc(c.Bases, func(b Base) bool {
		if !obsolete(b) {
			return false
		}
		if b.Parts > 0 {
			keys = append(keys, c.At.Manifest(b))
		}
		for _, n := range b.listed {
			keys = append(keys, c.At.part(b, n))
		}
		return true
	})
	c.Segments = slices.DeleteFunc(c.Segments, func(s Segment) bool {
		if s.Last <= lastEntry {
			keys = append(keys, c.At.Segment(s))
		}
		return s.Last <= lastEntry
	})
	c.Floors = slices.DeleteFunc(c.Floors, func(index uint64) bool {
		if index < floor {
			keys = append(keys, c.At.Floor(index))
		}
		return index < floor
	})
	return keys
}
