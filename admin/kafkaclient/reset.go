package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/words"
)

// ResetOptions say which offsets of a group move, and where to. Each stays within its partition.
type ResetOptions struct {
	Group   string
	Topics  map[string][]int32 // without partitions: all of them; empty: the topics that the group has committed
	To      Position
	ShiftBy int64 // if not 0, it counts from the committed offsets, in place of To
	// Share makes a group that does not exist a share group, or a consumer group. If it is nil, the group's config decides.
	Share *bool
}

// Reset is a change of a group's offsets.
type Reset struct {
	Group      string         `json:"group_id"`
	NewGroup   bool           `json:"new_group"`
	Applied    bool           `json:"applied"`
	Partitions []OffsetChange `json:"partitions"`

	review.Review `json:"-"`
	Share         bool `json:"-"`
}

// Scope names what the reset changes, for a sentence.
func (r *Reset) Scope() string {
	scope := fmt.Sprintf("group %s in %s", r.Group, words.Counted(len(r.Partitions), "partition"))
	switch {
	case r.NewGroup && r.Share:
		return "new share " + scope
	case r.NewGroup:
		return "new " + scope
	}
	return scope
}

// OffsetChange is that of one partition.
type OffsetChange struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Offset     int64  `json:"offset"` // Unknown without a commit
	NewOffset  int64  `json:"new_offset"`
	LagRecords int64  `json:"lag_records"` // afterwards

	metadata    string // of a copied commit
	crossedGaps int64  // the part of NewOffset-Offset that is in offset gaps
}

// Change returns by how many records the offset moves, which is negative for a move back. Offset must not be Unknown.
func (c OffsetChange) Change() int64 { return c.NewOffset - c.Offset - c.crossedGaps }

// PlanReset changes nothing. It refuses a group with members. A group that does not exist is created if topics are named.
func (c *Client) PlanReset(ctx context.Context, o ResetOptions) (*Reset, error) {
	plan := &Reset{Group: o.Group}
	g, err := c.groupFor(ctx, "read", o.Group)
	if plan.NewGroup = errors.Is(err, ErrNoGroup) && len(o.Topics) > 0; plan.NewGroup {
		g, err = &Group{}, nil
	}
	if err == nil {
		err = g.Inactive()
	}
	if err != nil {
		return nil, err
	}
	plan.Share = g.Type == ShareType
	if plan.NewGroup {
		if err := c.chooseType(ctx, plan, o.Share, false); err != nil {
			return nil, err
		}
	}
	if o.Share != nil && *o.Share && !plan.Share {
		return nil, fmt.Errorf("group %s is not a share group", safetext.Name(o.Group))
	}
	committed, topics := map[topicPartition]int64{}, map[string][]int32{}
	for _, p := range g.Partitions {
		committed[topicPartition{p.Topic, p.Partition}] = p.Offset
		if p.EndOffset != Unknown {
			topics[p.Topic] = nil
		}
	}
	if len(o.Topics) > 0 {
		topics = o.Topics
	}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		changes, err := c.planTopic(ctx, o, topic, committed, &plan.Review)
		if err != nil {
			return nil, err
		}
		plan.Partitions = append(plan.Partitions, changes...)
	}
	if len(plan.Partitions) == 0 {
		return nil, review.Noticef(review.NoOffsets, "group %s has no committed offsets to move", safetext.Name(o.Group))
	}
	return plan, nil
}

func (c *Client) planTopic(
	ctx context.Context, o ResetOptions, topic string, committed map[topicPartition]int64, doubts *review.Review,
) (changes []OffsetChange, err error) {
	named := o.Topics[topic]
	t, err := c.topicAcrossFailover(ctx, topic, "read", false, named...)
	if err != nil {
		return nil, err
	}
	epochs, err := c.leaderEpochs(ctx, t)
	if err != nil {
		return nil, err
	}
	spans, err := c.spans(ctx, false, topic)
	if err != nil {
		return nil, err
	}
	if doubt := o.To.overshoot(topic, only(spans[topic], named), time.Now()); doubt != "" {
		doubts.Warn(review.OffsetInDoubt, doubt)
	}
	targets, err := c.resolve(ctx, topic, only(spans[topic], named), o.To, false)
	if err != nil {
		return nil, err
	}
	readers := map[int32]*partitionReader{}
	for _, p := range t.Partitions {
		readers[p.Partition] = &partitionReader{client: c, topic: t, partition: p, wait: idleTime}
	}
	for _, p := range slices.Sorted(maps.Keys(targets)) {
		s, target := spans[topic][p], targets[p]
		offset, has := committed[topicPartition{topic, p}]
		if !has {
			offset = Unknown
		}
		if o.ShiftBy != 0 && offset == Unknown {
			continue
		}
		if o.ShiftBy != 0 {
			if target, err = readers[p].shift(ctx, epochs[p], s, s.clamp(offset), o.ShiftBy); err != nil {
				return nil, err
			}
		}
		change := OffsetChange{Topic: topic, Partition: p, Offset: offset, NewOffset: target, LagRecords: s.end - target}
		change.excludeGaps(epochs[p])
		changes = append(changes, change)
	}
	return changes, nil
}

// ApplyReset commits through the coordinator, which refuses if the group has gained a member since.
func (c *Client) ApplyReset(ctx context.Context, plan *Reset) error {
	offsets := kadm.Offsets{}
	for _, p := range plan.Partitions {
		offsets.Add(kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: p.NewOffset, LeaderEpoch: -1, Metadata: p.metadata})
	}
	if plan.Share {
		return c.resetShareGroup(ctx, plan, offsets)
	}
	var answers kadm.OffsetResponses
	err := c.retry(ctx, []string{plan.Group}, func() (err error) {
		answers, err = c.admin.CommitOffsets(ctx, plan.Group, offsets)
		if err == nil && transient(answers.Error()) {
			return answers.Error()
		}
		return err
	})
	if err != nil && len(answers) == 0 {
		return denied(err, "read", strings.Join(slices.Sorted(maps.Keys(offsets)), ", "), plan.Group)
	}
	failed := slices.DeleteFunc(answers.Sorted(), func(a kadm.OffsetResponse) bool { return a.Err == nil })
	if plan.Applied = len(failed) == 0; plan.Applied {
		return nil
	}
	if err = failed[0].Err; errors.Is(err, kerr.UnknownMemberID) ||
		errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) {
		return errActive(plan.Group)
	}
	return fmt.Errorf("%d of %d offsets were not changed, the first in %s-%d: %w",
		len(failed), len(plan.Partitions), failed[0].Topic, failed[0].Partition,
		denied(err, "read", failed[0].Topic, plan.Group))
}
