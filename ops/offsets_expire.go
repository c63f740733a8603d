package ops

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// ExpireOffsetsRequest removes the offsets of purged topics, and of groups that have had no members and no commits since
// `empty_before`. A group is removed with its last offset. One with pending offsets keeps all, and a share group's
// partitions go only with their topics. A request scans at most 100,000 groups and offsets; `next` is the cursor for the
// next request. The leader runs this every 10 minutes (`offsets.retention.minutes`).
type ExpireOffsetsRequest struct {
	EmptyBefore int64  `json:"empty_before" doc:"Unix ms."`
	After       string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	MaxRows     int64  `json:"max_rows" min:"0" doc:"Maximum offsets to remove; 0 = no limit."`
}

// ExpireOffsetsResponse counts what went. Next is where to go on when a bound left some unseen.
type ExpireOffsetsResponse struct {
	Offsets int64  `json:"offsets"`
	Groups  int64  `json:"groups"`
	Next    string `json:"next"`
}

// Validate reads the position.
func (r *ExpireOffsetsRequest) Validate(Limits) error {
	_, err := parseOffsetPlace(r.After)
	return err
}

// offsetPlace is where a look at offsets goes on: at a partition of a group, or where that is
// gone, at what follows.
type offsetPlace struct {
	log   store.LogKey
	group string
}

// String is the position in an answer; the id of a group may hold anything, so it is last.
func (p offsetPlace) String() string {
	return fmt.Sprintf("%s:%d:%s", p.log.Topic, p.log.Partition, p.group)
}

func parseOffsetPlace(s string) (p offsetPlace, err error) {
	if s == "" {
		return p, nil
	}
	fields := strings.SplitN(s, ":", 3)
	if len(fields) == 3 {
		p.group = fields[2]
		partition, _ := strconv.ParseInt(fields[1], 10, 32) // compared below
		p.log.Partition = int32(partition)
		p.log.Topic, err = store.ParseTopicID(fields[0])
	}
	if err != nil || p.String() != s {
		return p, invalid("after", "is not a position returned by a previous response")
	}
	return p, nil
}

// Begin logs entries of s.ExpireRows offsets and groups.
func (r *ExpireOffsetsRequest) Begin(s Settings) Steps {
	next, _ := parseOffsetPlace(r.After) // Validate refused any other
	return &expireOffsetsSteps{emptyBefore: r.EmptyBefore, next: next, left: budget(r.MaxRows), rows: max(1, s.ExpireRows), look: s.Limits.AnswerRows}
}

// expireOffsetsSteps looks for what has expired by reading: entries hold only that.
type expireOffsetsSteps struct {
	emptyBefore int64
	next        offsetPlace // to be looked at
	unseen      bool        // something may be there
	left        int64       // of the client's cap
	look        int         // offsets and groups that may still be looked at
	rows        int64
	answer      ExpireOffsetsResponse
}

func (s *expireOffsetsSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	found := expiredSearch{tx: tx, steps: s, room: min(s.rows, s.left)}
	s.unseen = false
	if err := tx.Groups(s.next.group, found.group); err != nil {
		return nil, err
	}
	if len(found.groups) > 0 {
		return &dropOffsets{s.emptyBefore, found.groups}, nil
	}
	return nil, nil
}

func (s *expireOffsetsSteps) Took(result any) bool {
	dropped := result.(droppedOffsets)
	s.answer.Offsets += dropped.offsets
	s.answer.Groups += dropped.groups
	s.left -= dropped.offsets
	return !s.unseen || s.left <= 0 || s.look <= 0
}

func (s *expireOffsetsSteps) Answer() any {
	if s.unseen {
		s.answer.Next = s.next.String()
	}
	return &s.answer
}

// expiredGroup is a group with those of its partitions whose offsets have expired; it goes too
// when it has expired and none are left.
type expiredGroup struct {
	ID         string
	Partitions []store.LogKey
}

// expiredSearch finds what one entry drops.
type expiredSearch struct {
	tx     *store.ReadTx
	steps  *expireOffsetsSteps
	room   int64 // rows that the entry may still take
	topics liveTopics
	groups []expiredGroup
}

// visit counts a row that is looked at, unless the entry or the request has taken enough.
func (f *expiredSearch) visit(at offsetPlace) bool {
	f.steps.next = at
	if f.room <= 0 || f.steps.look <= 0 {
		f.steps.unseen = true
		return false
	}
	f.steps.look--
	return true
}

func (f *expiredSearch) group(id string, g *store.Group) (bool, error) {
	from := store.LogKey{}
	if id == f.steps.next.group {
		from = f.steps.next.log
	}
	begun := from != store.LogKey{} // and so counted
	if !begun && !f.visit(offsetPlace{from, id}) {
		return false, nil
	}
	if pending, err := hasPending(f.tx, g.ID); err != nil || pending {
		return true, err
	}
	found := expiredGroup{ID: id}
	some := begun
	err := offsetsOrShares(f.tx, g, from, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		some = true
		if !f.visit(offsetPlace{k, id}) {
			return false, nil
		}
		expired, err := offsetExpired(f.tx, &f.topics, g, k, o, f.steps.emptyBefore)
		if expired {
			found.Partitions = append(found.Partitions, k)
			f.room--
		}
		return err == nil, err
	})
	if len(found.Partitions) > 0 || (!some && groupExpired(g, f.steps.emptyBefore)) {
		f.groups = append(f.groups, found)
		f.room--
	}
	return !f.steps.unseen, err
}

// offsetsOrShares scans a group's offsets, or the partitions of a share group, for which fn gets no offset.
func offsetsOrShares(tx *store.ReadTx, g *store.Group, from store.LogKey, fn func(store.LogKey, *store.GroupOffset) (bool, error)) error {
	if g.Share {
		return tx.SharePartitions(g.ID, from, func(k store.LogKey, _ *store.SharePartition) (bool, error) { return fn(k, nil) })
	}
	return tx.GroupOffsets(g.ID, from, fn)
}

// offsetExpired says whether nobody will ask for an offset: its topic was purged, or its group
// has had no members, and it was not committed, since a time.
func offsetExpired(tx *store.ReadTx, topics *liveTopics, g *store.Group, k store.LogKey, o *store.GroupOffset, emptyBefore int64) (bool, error) {
	known, _, err := topics.read(tx, k.Topic)
	if g.Share {
		return err == nil && !known, err
	}
	if o.Copied() && topics.migration.Active() { // its group may be at work at the source
		return false, err
	}
	return err == nil && (!known || (groupExpired(g, emptyBefore) && o.CommittedAt < emptyBefore)), err
}

// dropOffsets is the logged command.
type dropOffsets struct {
	emptyBefore int64
	groups      []expiredGroup
}

// droppedOffsets is the result of one entry.
type droppedOffsets struct{ offsets, groups int64 }

func (*dropOffsets) Op() string { return "expire-offsets" }

func (c *dropOffsets) fields() []any { return []any{&c.emptyBefore, &c.groups} }

// Apply removes those of the command's offsets and groups that have still expired.
func (c *dropOffsets) Apply(tx *store.WriteTx, _ int64) (any, error) {
	var dropped droppedOffsets
	err := each(c.groups, func(found expiredGroup) error {
		g, ok, err := tx.Group(found.ID)
		if err != nil || !ok {
			return err
		}
		if pending, err := hasPending(&tx.ReadTx, g.ID); err != nil || pending {
			return err
		}
		if err := c.drop(tx, &g, found.Partitions, &dropped); err != nil || !groupExpired(&g, c.emptyBefore) {
			return err
		}
		gone, err := dropIfEmpty(tx, found.ID, g)
		if gone {
			dropped.groups++
		}
		return err
	})
	return dropped, err
}

func (c *dropOffsets) drop(tx *store.WriteTx, g *store.Group, partitions []store.LogKey, dropped *droppedOffsets) error {
	var topics liveTopics
	return each(partitions, func(k store.LogKey) error {
		o, ok, err := tx.GroupOffset(g.ID, k)
		remove := tx.DropGroupOffset
		if err == nil && g.Share {
			_, ok, err = tx.SharePartition(g.ID, k)
			remove = tx.DropSharePartition
		}
		if err != nil || !ok {
			return err
		}
		if expired, err := offsetExpired(&tx.ReadTx, &topics, g, k, &o, c.emptyBefore); err != nil || !expired {
			return err
		}
		dropped.offsets++
		return remove(g.ID, k)
	})
}
