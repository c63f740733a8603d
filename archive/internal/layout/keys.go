package layout

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/cpnode/cpnode/ops"
)

// OwnersPrefix is the prefix of the claims. The table below shows all keys under cpnode-archive/. Numbers have a fixed width, so keys
// sort numerically, and a listing alone shows what can be restored.
//
//	owners/NUMBER-CLUSTER                      a claim
//	mirror                                     only in a copy: the mirror's Note
//	CLUSTER/ended                              another cluster has taken over the prefix
//	CLUSTER/abandoned                          the operator has abandoned the archive
//	CLUSTER/forked                             a leader has found entries here that are not in its log
//	CLUSTER/floors/INDEX
//	CLUSTER/bases/INDEX-TIME-NONCE/PART        and complete-PARTS, which is uploaded last
//	CLUSTER/segments/FIRST-LAST-TIME           TIME is the time of the last entry, in Unix ms
//	CLUSTER/segments/FIRST-LAST-TIME-STORED    a parallel upload; the archive had no gap up to STORED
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

// Key returns the key of the claim's object.
func (o Owner) Key() string { return fmt.Sprintf("%s%010d-%s", OwnersPrefix, o.Number, o.ClusterID) }

// Location is a cluster ID, with methods that build the keys of the cluster's archive.
type Location string

// Prefix returns the common prefix of all keys of the archive.
func (l Location) Prefix() string { return ops.ArchivePrefix + string(l) + "/" }

// Ended returns the key of the marker that another cluster writes when taking over.
func (l Location) Ended() string { return l.Prefix() + "ended" }

// Abandoned returns the key of the marker for an archive abandoned by the operator.
func (l Location) Abandoned() string { return l.Prefix() + "abandoned" }

// Forked returns the key of the marker for a forked history.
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

// SegmentObject returns the key and the size limit for downloading a segment.
func (l Location) SegmentObject(s Segment) Wanted {
	return Wanted{l.Segment(s), min(s.Size, maxSegmentBytes)}
}

// number parses digits matched by a pattern above, so the value cannot overflow. An empty string yields 0.
func number(digits string) uint64 {
	n, _ := strconv.ParseUint(digits, 10, 64)
	return n
}
