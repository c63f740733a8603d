// Package groupcopy copies the offsets of consumer groups from the source of a migration, and moves groups here.
//
// The raft leader follows all groups with [Copier.Copy]. A coordinator reads one again before it serves it. They need no
// lock between them, since the state keeps an offset that was committed here after the source was read.
package groupcopy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is what a Copier needs of the control plane.
type Plane interface {
	CopyOffsets(context.Context, *ops.CopyOffsetsRequest, ...api.Option) (*ops.CopyOffsetsResponse, error)
}

// The reasons for which a group must wait.
var (
	ErrHasMembers = errors.New("the group has members at the source")
	ErrUnstable   = errors.New("a transaction at the source has pending offsets for the group")
	ErrDenied     = errors.New("the user of migration.source.file may not describe the group")
	ErrBehind     = errors.New("the copy has not reached the group's start offsets")
)

// ErrHidden says that the source may have groups that it does not list. Kafka leaves them out without an error.
var ErrHidden = errors.New("the source may hide groups from the user of migration.source.file: give that user the permissions describe " +
	"on the cluster and read on the group '*' at the source")

// Group is a group at the source.
type Group struct {
	ID        string
	Protocol  string // its protocol type, such as consumer, share or connect; it may be empty without members
	Members   int
	Topics    []string // all that it has offsets of, or that its members subscribe to, in order
	Moved     bool     // it commits here; only Copy tells
	OtherType bool     // a group of another type has its name here, so nothing is copied; only Copy tells
	Denied    bool     // nothing else is known then
	Unstable  bool     // an open transaction hides some of its offsets

	offsets []offset
	behind  bool // see ErrBehind
}

// ConsumerProtocol is the protocol type of consumers, with either group protocol.
const ConsumerProtocol = "consumer"

// StreamsProtocol is the protocol type of streams groups (KIP-1071).
const StreamsProtocol = "streams"

// Share reports whether it is a share group, whose offsets are start offsets.
func (g *Group) Share() bool { return g.Protocol == ops.ShareGroupType }

// Coordinates reports whether the group's members divide something other than partitions among them, as Connect's workers do.
// Kafka does not know which topics such a group depends on.
func (g *Group) Coordinates() bool { return g.Members > 0 && !ReadsTopics(g.Protocol) }

// ReadsTopics reports whether the members of a protocol type are assigned partitions.
func ReadsTopics(protocol string) bool {
	return slices.Contains([]string{"", ConsumerProtocol, ops.ShareGroupType, StreamsProtocol}, protocol)
}

// Offsets returns the group's offsets of a topic by partition.
func (g *Group) Offsets(topic string) map[int32]int64 {
	offsets := map[int32]int64{}
	for _, o := range g.offsets {
		if o.topic == topic {
			offsets[o.partition] = o.offset
		}
	}
	return offsets
}

type offset struct {
	topic     string
	partition int32
	offset    int64
	metadata  string
}

// Copier reads the source's groups, and stores their offsets in this cluster. It is safe for concurrent use.
type Copier struct {
	plane  Plane
	source *source.Source
}

// New returns a copier. Without a source, all its calls fail.
func New(plane Plane, from *source.Source) *Copier { return &Copier{plane, from} }

// Read returns the source's groups that read the topics, that coordinate or that are denied, by id. With an error, it returns
// those that it could read.
func (c *Copier) Read(ctx context.Context, topicNames []string) ([]Group, error) {
	r, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	return r.groupsOf(ctx, topicNames)
}

// Offsets returns the current offsets of one group in a topic, by partition.
func (c *Copier) Offsets(ctx context.Context, id string, share bool, topic string) (map[int32]int64, error) {
	r, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	groups := []Group{{ID: id}}
	if share {
		groups[0].Protocol = ops.ShareGroupType
	}
	err = r.fetchOffsets(ctx, groups)
	return groups[0].Offsets(topic), cmp.Or(err, groups[0].checkFinal([]string{topic}))
}

// CommittedTopics returns, in order, the topics of which a consumer group has offsets at the source.
func (c *Copier) CommittedTopics(ctx context.Context, id string) ([]string, error) {
	r, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	groups := []Group{{ID: id}}
	err = r.fetchOffsets(ctx, groups)
	return groups[0].Topics, err
}

// Copy is Read, and also stores the offsets. One coordinator that is unavailable does not hold back the groups of the others.
func (c *Copier) Copy(ctx context.Context, topics []ops.TopicInfo) ([]Group, error) {
	r, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	copies, err := r.copiesAmong(topics)
	if err != nil {
		return nil, err
	}
	groups, err := r.groupsOf(ctx, copies.names())
	return groups, cmp.Or(c.store(ctx, r, groups, copies, nil), err)
}

// Step is what a coordinator needs of one group.
type Step int

// The steps. Each stores the group's current offsets.
const (
	Refresh    Step = iota // whatever its members
	AwaitEmpty             // fails while it has members that read the topics; its partitions move as they are committed here
	Move                   // is AwaitEmpty, and moves the topics here
	MoveShares             // is Move for a share group
)

// Take reads one group from the source again, stores its offsets of the topics, and does what step says. A group of that name that
// reads none of the topics is taken for an unrelated one, whatever members it has.
func (c *Copier) Take(ctx context.Context, step Step, id string, topics []ops.TopicInfo) error {
	r, err := c.connect(ctx)
	if err != nil {
		return err
	}
	copies, err := r.copiesAmong(topics)
	if err != nil {
		return err
	}
	groups := []Group{{ID: id}}
	if step == MoveShares {
		groups[0].Protocol = ops.ShareGroupType
	}
	if step != Refresh { // before the offsets: a member commits, and then leaves
		if err := r.countMembers(ctx, groups); err != nil {
			return err
		}
	}
	if err := r.fetchOffsets(ctx, groups); err != nil {
		return err
	}
	var moving []store.TopicID
	obstacle := groups[0].checkFinal(copies.names())
	if step >= Move && obstacle == nil {
		moving = slices.Collect(maps.Values(copies))
	}
	err = cmp.Or(obstacle, c.store(ctx, r, groups, copies, moving))
	if err == nil && groups[0].behind {
		return ErrBehind
	}
	return err
}

// AwaitPeers fails while a group has members of that protocol type at the source of the topics.
func (c *Copier) AwaitPeers(ctx context.Context, id, protocol string, topics []ops.TopicInfo) error {
	r, err := c.connect(ctx)
	if err != nil {
		return err
	}
	if _, err := r.copiesAmong(topics); err != nil {
		return err
	}
	groups := []Group{{ID: id}}
	switch err := r.countMembers(ctx, groups); {
	case err != nil:
		return err
	case groups[0].Denied:
		return ErrDenied
	case groups[0].Members > 0 && groups[0].Protocol == protocol:
		return ErrHasMembers
	}
	return nil
}

// checkFinal returns why the offsets that were read may not be the group's last ones at the source, or nil.
func (g *Group) checkFinal(sortedTopics []string) error {
	switch {
	case g.Denied:
		return ErrDenied
	case !g.reads(sortedTopics):
		return nil
	case g.Members > 0:
		return ErrHasMembers
	case g.Unstable:
		return ErrUnstable
	}
	return nil
}

func (g *Group) reads(sortedTopics []string) bool {
	return slices.ContainsFunc(g.Topics, func(name string) bool {
		_, found := slices.BinarySearch(sortedTopics, name)
		return found
	})
}

const (
	// offsetsPerRequest keeps an entry small even if each offset has the most metadata.
	offsetsPerRequest = 200
	maxMetadataBytes  = 4096
	// MaxNamedTopics bounds the topics of one request to the state. A group that moves with more moves with all.
	MaxNamedTopics = 1000
)

// store writes the groups' offsets of the copies to the state, and moves the groups here for the topics in moving. It fills in the
// fields of each group that the responses tell.
func (c *Copier) store(ctx context.Context, r *reader, groups []Group, copies copies, moving []store.TopicID) error {
	var parts []ops.CopiedGroup
	for i := range groups {
		parts = append(parts, groups[i].parts(copies, moving)...)
	}
	byID := indexGroups(groups)
	followed := map[string]bool{}
	for len(parts) > 0 {
		n := 0
		for size := 0; n < len(parts) && size < offsetsPerRequest; n++ {
			size += 1 + len(parts[n].Offsets)
			parts[n].AgeMs = time.Since(r.began).Milliseconds()
		}
		stored, err := c.plane.CopyOffsets(ctx, &ops.CopyOffsetsRequest{Groups: parts[:n]})
		if err != nil {
			return err
		}
		for i, location := range stored.Groups {
			g := byID[parts[i].GroupID]
			followed[g.ID] = followed[g.ID] || !location.Moved
			g.Moved = !followed[g.ID]
			g.OtherType = location.OtherType
			g.behind = g.behind || location.Behind
		}
		parts = parts[n:]
	}
	return nil
}

// parts splits the offsets of a group into requests. Committed offsets move with the last part, once all are current; start offsets
// move with their own.
func (g *Group) parts(copies copies, moving []store.TopicID) (parts []ops.CopiedGroup) {
	for offsets, last := g.offsetsIn(copies), false; !last; {
		n := min(len(offsets), offsetsPerRequest)
		part := ops.CopiedGroup{GroupID: g.ID, Offsets: offsets[:n], ByPartition: true, Share: g.Share()}
		last = n == len(offsets)
		offsets = offsets[n:]
		part.Move = len(moving) > 0 && (last || g.Share())
		if part.Move && len(moving) <= MaxNamedTopics {
			part.TopicIDs = moving
		}
		parts = append(parts, part)
	}
	return parts
}

func (g *Group) offsetsIn(copies copies) (offsets []ops.CopiedOffset) {
	for _, o := range g.offsets {
		id, isCopy := copies[o.topic]
		if !isCopy {
			continue
		}
		metadata := strings.ToValidUTF8(o.metadata, "\uFFFD")
		if len(metadata) > maxMetadataBytes { // the position matters more
			metadata = ""
		}
		offsets = append(offsets, ops.CopiedOffset{TopicID: id, Partition: o.partition, Offset: o.offset, Metadata: metadata})
	}
	return offsets
}

func indexGroups(groups []Group) map[string]*Group {
	byID := make(map[string]*Group, len(groups))
	for i := range groups {
		byID[groups[i].ID] = &groups[i]
	}
	return byID
}
