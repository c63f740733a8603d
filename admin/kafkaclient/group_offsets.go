package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/words"
)

// selectOffsets returns the partitions in which a group has an offset. topics is as in ResetOptions, and each must have an offset.
func (c *Client) selectOffsets(ctx context.Context, g *Group, topics map[string][]int32) ([]GroupPartition, error) {
	selected := slices.DeleteFunc(slices.Clone(g.Partitions), func(p GroupPartition) bool {
		partitions, isNamed := topics[p.Topic]
		hasPartition := len(partitions) == 0 || slices.Contains(partitions, p.Partition)
		isSelected := len(topics) == 0 || (isNamed && hasPartition)
		return p.Offset == Unknown || !isSelected
	})
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		if !slices.ContainsFunc(selected, func(p GroupPartition) bool { return p.Topic == topic }) {
			if _, err := c.topic(ctx, topic, "read", false); errors.Is(err, ErrNoTopic) {
				return nil, fmt.Errorf("%w; if it is in the trash, it keeps the offsets of groups, "+
					"which can be copied or deleted after `cpnode topic undelete %s`", err, topic)
			}
			where := "topic " + topic
			if len(topics[topic]) > 0 {
				where = "these partitions of " + where
			}
			return nil, fmt.Errorf("group %s has no committed offsets in %s", safetext.Name(g.ID), where)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("group %s has no committed offsets", safetext.Name(g.ID))
	}
	return selected, nil
}

// CopyOptions select the offsets that one group gets from another.
type CopyOptions struct {
	Source, Target string
	Topics         map[string][]int32 // as in ResetOptions
	// Share makes a target that does not exist a share group, or a consumer group. If it is nil, the target's config decides, or
	// else the source's type.
	Share *bool
	// Trashed has the names of the topics in the trash, which the Kafka protocol cannot list.
	Trashed []string
	// TrashedOfShareGroup returns the topics in Trashed in which the source, a share group, has offsets. No Kafka request reveals them.
	TrashedOfShareGroup func() []string
}

// warnOfTrashedOffsets reports the topics in the trash whose offsets a copy omits.
func (c *Client) warnOfTrashedOffsets(ctx context.Context, plan *Reset, source *Group, o CopyOptions) error {
	var omitted []string
	switch {
	case len(o.Trashed) == 0:
	case source.Type == ShareType:
		omitted = o.TrashedOfShareGroup()
	default:
		err := c.retry(ctx, []string{source.ID}, func() (err error) {
			omitted, err = c.withheldTopics(ctx, source.ID, o.Trashed)
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(omitted) > 0 {
		plan.Warnf(review.OffsetsInTrash, "offsets in topics that are in the trash are not copied (%s), and group %s needs them "+
			"before it starts", strings.Join(omitted, ", "), safetext.Name(o.Target))
	}
	return nil
}

// withheldTopics returns the deleted topics in which a group still has offsets. A broker responds with UNSTABLE_OFFSET_COMMIT for them.
func (c *Client) withheldTopics(ctx context.Context, id string, deleted []string) (withheld []string, _ error) {
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = id
	for _, name := range deleted {
		group.Topics = append(group.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: []int32{0}})
	}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups = append(request.Groups, group)
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil || len(response.Groups) != 1 {
		return nil, cmp.Or(err, errors.New("the broker's response omits the group"))
	}
	for _, topic := range response.Groups[0].Topics {
		if len(topic.Partitions) > 0 && topic.Partitions[0].ErrorCode == kerr.UnstableOffsetCommit.Code {
			withheld = append(withheld, topic.Topic)
		}
	}
	return withheld, kerr.ErrorForCode(response.Groups[0].ErrorCode)
}

// PlanCopy returns the reset that gives the target the offsets of the source. It changes nothing, and rejects a target with members.
func (c *Client) PlanCopy(ctx context.Context, o CopyOptions) (*Reset, error) {
	source, err := c.Group(ctx, o.Source)
	if err != nil {
		return nil, err
	}
	plan := &Reset{Group: o.Target}
	if err := c.warnOfTrashedOffsets(ctx, plan, source, o); err != nil {
		return nil, err
	}
	offsets, err := c.selectOffsets(ctx, source, o.Topics)
	if err != nil && len(plan.Warnings) > 0 { // the offsets in the trash may be all that the source has
		return nil, fmt.Errorf("%w: %w", err, plan.Warnings[0])
	}
	if err != nil {
		return nil, err
	}
	target, err := c.groupFor(ctx, "read", o.Target)
	switch {
	case errors.Is(err, ErrNoGroup):
		target = &Group{}
		plan.NewGroup = true
		if err := c.chooseType(ctx, plan, o.Share, source.Type == ShareType); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	case o.Share != nil && *o.Share != (target.Type == ShareType):
		return nil, fmt.Errorf("group %s exists with the type %s, which cannot be changed", safetext.Name(o.Target), target.Type)
	default:
		plan.Share = target.Type == ShareType
	}
	if err := target.Inactive(); err != nil {
		return nil, err
	}
	if len(source.Members) > 0 {
		plan.Warnf(review.OffsetInDoubt,
			"group %s has members, so its offsets may advance after they are copied", safetext.Name(o.Source))
	}
	if source.Type == ShareType {
		plan.Warn(review.OffsetInDoubt,
			"only the start offsets of a share group are copied, so finished records above them are delivered again")
	}
	committed := map[topicPartition]int64{}
	for _, p := range target.Partitions {
		committed[topicPartition{p.Topic, p.Partition}] = p.Offset
	}
	for _, p := range offsets {
		if p.EndOffset == Unknown { // the topic was deleted
			continue
		}
		offset, hasCommit := committed[topicPartition{p.Topic, p.Partition}]
		if !hasCommit {
			offset = Unknown
		}
		// A share group that starts beyond the end would skip the next records without an error.
		copied := min(p.Offset, p.EndOffset)
		if copied != p.Offset {
			plan.Warnf(review.OffsetInDoubt, "offset %d is beyond the end of %s-%d, so %d is used", p.Offset, p.Topic, p.Partition, copied)
		}
		plan.Partitions = append(plan.Partitions, OffsetChange{
			Topic: p.Topic, Partition: p.Partition, Offset: offset, NewOffset: copied, LagRecords: p.EndOffset - copied,
			metadata: p.metadata,
		})
	}
	if len(plan.Partitions) == 0 {
		return nil, fmt.Errorf("group %s has offsets only in deleted topics", safetext.Name(o.Source))
	}
	if err := c.excludeGapsOfCopy(ctx, plan.Partitions); err != nil {
		return nil, err
	}
	return plan, nil
}

// OffsetDeletion is a planned deletion of some offsets of a group.
type OffsetDeletion struct {
	Group      string          `json:"group_id"`
	Applied    bool            `json:"applied"`
	Partitions []DeletedOffset `json:"partitions"`

	review.Review `json:"-"`
	Share         bool `json:"-"`

	groupOperations []kadm.ACLOperation
}

// DeletedOffset is the offset that a group has committed in a partition.
type DeletedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Scope describes what the deletion covers, for a sentence.
func (d *OffsetDeletion) Scope() string {
	return fmt.Sprintf("group %s in %s", d.Group, words.Counted(len(d.Partitions), "partition"))
}

// PlanOffsetDeletion changes nothing. A consumer group may have members, unless they consume one of the topics.
func (c *Client) PlanOffsetDeletion(ctx context.Context, id string, topics map[string][]int32) (*OffsetDeletion, error) {
	g, err := c.groupFor(ctx, "delete", id)
	if err != nil {
		return nil, err
	}
	offsets, err := c.selectOffsets(ctx, g, topics)
	if err != nil {
		return nil, err
	}
	plan := &OffsetDeletion{Group: id, Share: g.Type == ShareType, groupOperations: g.operations}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		switch {
		case plan.Share && len(topics[topic]) > 0:
			return nil, fmt.Errorf("a share group's offsets are deleted for a whole topic: specify %s without partitions", topic)
		case plan.Share && len(g.Members) > 0:
			return nil, g.Inactive()
		case slices.ContainsFunc(g.Members, func(m Member) bool { return len(m.Assignment[topic]) > 0 }):
			return nil, errSubscribed(id, topic)
		}
	}
	for _, p := range offsets {
		plan.Partitions = append(plan.Partitions, DeletedOffset{p.Topic, p.Partition, p.Offset})
	}
	return plan, nil
}

// CheckOffsetDeletion returns the denial that ApplyOffsetDeletion would get, according to the permissions that the brokers report.
func (c *Client) CheckOffsetDeletion(ctx context.Context, plan *OffsetDeletion) error {
	if isDenied(plan.groupOperations, kadm.OpDelete) {
		return GroupDenial("delete", plan.Group)
	}
	checked := map[string]bool{}
	for _, p := range plan.Partitions {
		if checked[p.Topic] {
			continue
		}
		checked[p.Topic] = true
		topic, err := c.topic(ctx, p.Topic, "read", false)
		if err != nil {
			return err
		}
		if isDenied(kadm.DecodeACLOperations(topic.AuthorizedOperations), kadm.OpRead) {
			return denied(kerr.TopicAuthorizationFailed, "read", p.Topic, plan.Group)
		}
	}
	return nil
}

// isDenied reports whether the authorized operations omit the needed operation. An empty list means that the broker has reported none.
func isDenied(authorized []kadm.ACLOperation, needed kadm.ACLOperation) bool {
	return len(authorized) > 0 && !slices.Contains(authorized, needed)
}

func errSubscribed(group, topic string) error {
	return fmt.Errorf("group %s is subscribed to topic %s: stop its consumers first, or unsubscribe them", safetext.Name(group), topic)
}

// ApplyOffsetDeletion deletes the offsets through the coordinator, which checks the members again.
func (c *Client) ApplyOffsetDeletion(ctx context.Context, plan *OffsetDeletion) error {
	var partitions kadm.TopicsSet
	for _, p := range plan.Partitions {
		partitions.Add(p.Topic, p.Partition)
	}
	topics := slices.Sorted(maps.Keys(partitions))
	var byTopic map[string]error
	err := c.retry(ctx, []string{plan.Group}, func() (err error) {
		byTopic, err = c.deleteOffsets(ctx, plan, partitions)
		for _, topic := range topics {
			if err == nil && transient(byTopic[topic]) {
				err = byTopic[topic]
			}
		}
		return err
	})
	if errors.Is(err, kerr.NonEmptyGroup) {
		return errActive(plan.Group)
	}
	if err != nil {
		return denied(err, "delete", strings.Join(topics, ", "), plan.Group)
	}
	var failures []error
	for _, topic := range topics {
		switch err := byTopic[topic]; {
		case errors.Is(err, kerr.GroupSubscribedToTopic):
			failures = append(failures, errSubscribed(plan.Group, topic))
		case err != nil:
			failures = append(failures, fmt.Errorf("topic %s: %w", topic, denied(err, "read", topic, plan.Group)))
		}
	}
	plan.Applied = len(failures) == 0
	if !plan.Applied && len(failures) < len(topics) {
		failures = append(failures, errors.New("the offsets in the other topics were deleted"))
	}
	return errors.Join(failures...)
}

// deleteOffsets returns an error for the whole request, or else the first error of each topic.
func (c *Client) deleteOffsets(ctx context.Context, plan *OffsetDeletion, partitions kadm.TopicsSet) (map[string]error, error) {
	if plan.Share {
		return c.admin.DeleteShareGroupOffsets(ctx, plan.Group, partitions.Topics()...)
	}
	responses, err := c.admin.DeleteOffsets(ctx, plan.Group, partitions)
	byTopic := map[string]error{}
	responses.EachError(func(topic string, _ int32, err error) { byTopic[topic] = cmp.Or(byTopic[topic], err) })
	return byTopic, err
}
