package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/admin/groupadmin"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api/console"
)

// maxResetPartitions bounds the table of a preview.
const maxResetPartitions = 10_000

type groupReset struct {
	Group string `json:"group_id"`
	// An empty Topic selects all topics in which the group has committed offsets. Empty Partitions select all partitions of the topic.
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
	// Exactly one of To and ShiftBy is set. To is a position in the command line's syntax, and ShiftBy is a number of records.
	To      string `json:"to"`
	ShiftBy string `json:"shift_by"`
	// Share chooses the type of a group that does not exist. It is nil to let the group's config decide.
	Share *bool `json:"share"`
}

// options validates the input of an offset reset, and converts the input to the Kafka client's options.
func (in *groupReset) options() (o kafkaclient.ResetOptions, err error) {
	o.Group = in.Group
	o.Share = in.Share
	if in.Topic != "" {
		o.Topics = map[string][]int32{in.Topic: in.Partitions}
	}
	switch {
	case in.Topic == "" && len(in.Partitions) > 0:
		return o, errors.New("partitions: require a topic")
	case (in.To == "") == (in.ShiftBy == ""):
		return o, errors.New("specify either a position or a number of records to shift by")
	case in.To != "":
		o.To, err = kafkaclient.ParsePosition(in.To, time.Now())
		return o, err
	}
	o.ShiftBy, err = strconv.ParseInt(in.ShiftBy, 10, 64)
	if err != nil || o.ShiftBy == 0 {
		return o, fmt.Errorf("shift: %q is not a whole number other than 0", in.ShiftBy)
	}
	return o, nil
}

// groups returns the planner of offsets and deletions.
func (s *session) groups(ctx context.Context) (*groupadmin.Planner, error) {
	kafka, err := s.kafka(ctx)
	deadLetters := func(ctx context.Context, id string) (*console.DeadLetters, error) {
		s.config.CatchUp(ctx)
		return s.config.DeadLetters(id)
	}
	return &groupadmin.Planner{Kafka: kafka, DeadLetters: deadLetters}, err
}

// resetGroup plans a reset of a group's committed offsets.
func resetGroup(ctx context.Context, s *session, in *groupReset) (*plan, error) {
	o, err := in.options()
	if err != nil {
		return nil, err
	}
	planner, err := s.groups(ctx)
	if err != nil {
		return nil, err
	}
	reset, err := planner.PlanReset(ctx, o)
	if err != nil {
		return nil, err
	}
	if len(reset.Partitions) > maxResetPartitions {
		return nil, fmt.Errorf("the reset covers more than %d partitions: choose a topic, or use `cpnode group reset`", maxResetPartitions)
	}
	p := previewReset(reset)
	p.apply = func(ctx context.Context) (string, error) {
		// Commit the offsets that the user has confirmed, because a position such as the end of a partition may have moved since.
		for i, offset := range p.offsets {
			reset.Partitions[i].NewOffset = offset
		}
		return "The offsets of " + reset.Scope() + " were reset.", planner.Kafka.ApplyReset(ctx, reset)
	}
	return p, nil
}

// previewReset returns a plan whose preview shows each partition's committed offset and new offset. A reset counts as destructive unless
// the reset creates the group. The plan's facts include the committed offsets, so a commit after the preview makes the user confirm again.
// The new offsets are not facts, because a position such as the end of a partition keeps moving.
func previewReset(reset *kafkaclient.Reset) *plan {
	p := render(&reset.Review, "Reset the offsets of "+reset.Scope()+"?")
	p.Destructive = !reset.NewGroup
	p.facts = append(p.facts, reset.NewGroup, reset.Share)
	p.Table = [][]string{{"Topic", "Partition", "Committed", "New", "Change", "New lag"}}
	for _, c := range reset.Partitions {
		committed, change := "", ""
		if c.Offset != kafkaclient.Unknown {
			committed, change = fmt.Sprint(c.Offset), fmt.Sprintf("%+d", c.Change())
		}
		row := []string{c.Topic, fmt.Sprint(c.Partition), committed, fmt.Sprint(c.NewOffset), change, fmt.Sprint(c.LagRecords)}
		p.Table = append(p.Table, row)
		p.facts = append(p.facts, c.Topic, c.Partition, c.Offset)
		p.offsets = append(p.offsets, c.NewOffset)
	}
	return p
}

type groupDeletion struct {
	Group string `json:"group_id"`
}

// deleteGroup plans the deletion of an inactive group, with its committed offsets.
func deleteGroup(ctx context.Context, s *session, in *groupDeletion) (*plan, error) {
	planner, err := s.groups(ctx)
	if err != nil {
		return nil, err
	}
	deletion, err := planner.PlanDeletion(ctx, in.Group)
	if err != nil {
		return nil, err
	}
	g := deletion.Groups[0]
	p := render(&deletion.Review, deletion.Question)
	p.Destructive = true
	for _, at := range g.Partitions { // an offset commit after the preview shows that the group is still in use
		p.facts = append(p.facts, at.Topic, at.Partition, at.Offset)
	}
	p.apply = func(ctx context.Context) (string, error) {
		return "Group " + g.ID + " was deleted.", planner.Kafka.DeleteGroup(ctx, g.ID)
	}
	return p, nil
}

type groupChange struct {
	Group  string            `json:"group_id"`
	Config map[string]string `json:"config"`
	Unset  []string          `json:"unset"`
}

// alterGroup plans a change of a group's config, with a preview of each key's current and new value.
func alterGroup(ctx context.Context, s *session, in *groupChange) (*plan, error) {
	kafka, err := s.kafka(ctx)
	if err != nil {
		return nil, err
	}
	change, err := groupadmin.PlanConfig(ctx, groupadmin.OverKafka(kafka), in.Group, in.Config, in.Unset)
	if err != nil {
		return nil, err
	}
	change.CheckTrash(s.topics().IsInTrash(ctx))
	if len(change.Keys) == 0 {
		return nil, errors.New("there is nothing to change: set or remove a config key")
	}
	p := render(&change.Review, "Change the config of group "+in.Group+"?")
	p.Table = [][]string{{"Setting", "Now", "New"}}
	for _, key := range change.Keys {
		p.Table = append(p.Table, []string{key.Name, key.Value, *cmp.Or(key.NewValue, new("default"))})
	}
	p.facts = append(p.facts, p.Table, p.Warnings)
	p.apply = func(ctx context.Context) (string, error) {
		return "The config of group " + in.Group + " was changed.", groupadmin.ApplyConfigs(ctx, groupadmin.OverKafka(kafka), change)
	}
	return p, nil
}
