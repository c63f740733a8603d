package layout

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/cpnode/cpnode/ops"
)

// OwnersPrefix begins the keys of claims. Below are all keys within cpnode-archive/. Numbers have a fixed width, so keys sort by
// them, and a listing alone tells what can be restored.
//
//	owners/NUMBER-CLUSTER                      a claim
//	mirror                                     only in a copy: the mirror's Note
//	CLUSTER/ended                              another cluster has taken the prefix over
//	CLUSTER/abandoned                          the operator has given the archive up
//	CLUSTER/forked                             a leader has found entries here that its log lacks
//	CLUSTER/floors/INDEX
//	CLUSTER/bases/INDEX-TIME-NONCE/PART        and complete-PARTS, which is put last
//	CLUSTER/segments/FIRST-LAST-TIME           TIME is that of the last entry, in Unix ms
//	CLUSTER/segments/FIRST-LAST-TIME-STORED    was put beside earlier ones, while the entries up to STORED were archived
const OwnersPrefix = ops.ArchivePrefix + "owners/"

// Format is the version of claims, bases and segments.
const Format = 1

var (
	clusterIDText = regexp.MustCompile(`^[0-9a-f]{32}$`)
	ownerName     = regexp.MustCompile(`^(\d{10})-([0-9a-f]{32})$`)
	floorName     = regexp.MustCompile(`^floors/(\d{19})$`)
	baseName      = regexp.MustCompile(`^bases/(\d{19})-(\d{15})-([0-9a-f]{16})/(complete-)?(\d{6})$`)
	segmentName   = regexp.MustCompile(`^segments/(\d{19})-(\d{19})-(\d{15})(?:-(\d{19}))?$`)
)

// Key is that of the claim's object.
func (o Owner) Key() string { return fmt.Sprintf("%s%010d-%s", OwnersPrefix, o.Number, o.ClusterID) }

// Location is the id of a cluster, for the keys of its archive.
type Location string

// Prefix begins all keys of the archive.
func (l Location) Prefix() string { return ops.ArchivePrefix + string(l) + "/" }

// Ended is the key of the marker that another cluster has taken over.
func (l Location) Ended() string { return l.Prefix() + "ended" }

// Abandoned is the key of the marker that the operator has given the archive up.
func (l Location) Abandoned() string { return l.Prefix() + "abandoned" }

// Forked is the key of the marker that the history has forked.
func (l Location) Forked() string { return l.Prefix() + "forked" }

// Floor is the key of a floor.
func (l Location) Floor(index uint64) string { return fmt.Sprintf("%sfloors/%019d", l.Prefix(), index) }

// Base is the prefix of a base's keys.
func (l Location) Base(b Base) string {
	return fmt.Sprintf("%sbases/%019d-%015d-%s/", l.Prefix(), b.Index, b.TimeMs, b.Nonce)
}

func (l Location) part(b Base, n int) string { return fmt.Sprintf("%s%06d", l.Base(b), n) }

// Manifest is the key of the object that completes a base.
func (l Location) Manifest(b Base) string { return fmt.Sprintf("%scomplete-%06d", l.Base(b), b.Parts) }

// Segment is the key of a segment.
func (l Location) Segment(s Segment) string {
	key := fmt.Sprintf("%ssegments/%019d-%019d-%015d", l.Prefix(), s.First, s.Last, s.timeMs)
	if s.Stored > 0 {
		key += fmt.Sprintf("-%019d", s.Stored)
	}
	return key
}

// SegmentObject is what to read for a segment.
func (l Location) SegmentObject(s Segment) Wanted {
	return Wanted{l.Segment(s), min(s.Size, maxSegmentBytes)}
}

// number parses digits that a pattern above has matched; none of them can overflow. No digits are 0.
func number(digits string) uint64 {
	n, _ := strconv.ParseUint(digits, 10, 64)
	return n
}
