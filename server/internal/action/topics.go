package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type newTopic struct {
	Name       string            `json:"name"`
	Partitions int32             `json:"partitions"`
	Config     map[string]string `json:"config"`
}

// createTopic plans the creation of a topic. The topic gets a new ID, so the control plane rejects a name that is in use and never changes
// an existing topic.
func createTopic(ctx context.Context, s *session, in *newTopic) (*plan, error) {
	if in.Partitions < 1 {
		return nil, errors.New("partitions: must be at least 1")
	}
	topic := ops.CreateTopic{
		TopicID: topicadmin.NewID(), TopicName: in.Name, NumPartitions: in.Partitions, Config: topicadmin.ParseConfig(in.Config),
	}
	if err := validate(topic); err != nil {
		return nil, err
	}
	p := &plan{}
	p.Warnings = append(topicadmin.NameInTrashWarnings(ctx, s.plane, in.Name), topicadmin.InertWarnings(topic.Config)...)
	p.Warnings = append(p.Warnings, schemaadmin.ValidationWarnings(ctx, s.registryFor, in.Name, nil, topic.Config)...)
	p.Warnings = append(p.Warnings, schemaadmin.TableFormatWarnings(ctx, s.registryFor, in.Name, nil, topic.Config)...)
	p.Warnings = append(p.Warnings, topicadmin.TableNameWarnings(ctx, s.plane, in.Name, topic.Config)...)
	p.Warnings = append(p.Warnings, topicadmin.TableErasureWarnings(ctx, s.plane, in.Name, topic.Config)...)
	p.facts = []any{p.Warnings}
	p.apply = func(ctx context.Context) (string, error) {
		_, err := topicadmin.Create(ctx, s.plane, topic)
		return fmt.Sprintf("Topic %s was created with %s.", in.Name, words.Counted(int(in.Partitions), "partition")), err
	}
	return p, nil
}

// registryFor is a [schemaadmin.RegistryFor]. registryFor returns a schema registry client for the user, or an error if the node has no
// registry or the user may not see the subject.
func (s *session) registryFor(subject string) (*sr.Client, error) {
	if s.config.Schemas == nil {
		return nil, errors.New(noRegistry)
	}
	registry, err := s.config.Schemas.ClientFor(s.user, subject)
	if err != nil {
		return nil, err
	}
	return registry.Client, nil
}

// validate rejects an invalid config before the user is asked to confirm.
func validate(topic ops.CreateTopic) error {
	return (&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}).Validate(ops.DefaultLimits())
}

// describeTopic describes a topic, and returns an error if the topic does not exist.
func (s *session) describeTopic(ctx context.Context, r *ops.DescribeTopicRequest) (*ops.DescribeTopicResponse, error) {
	t, err := s.plane.DescribeTopic(ctx, r)
	if err == nil && t.Error != ops.None {
		return nil, fmt.Errorf("topic %s does not exist", cmp.Or(r.TopicName, r.TopicID.String()))
	}
	return t, err
}

type topicChange struct {
	Name string `json:"name"`
	// Partitions is the new partition count, or 0 to keep the current count.
	Partitions int32             `json:"partitions"`
	Config     map[string]string `json:"config"`
	Unset      []string          `json:"unset"`
}

// alterTopic plans a change of a topic's config or partition count. The question states what the change would delete through retention,
// compaction or the topic's Iceberg table.
func alterTopic(ctx context.Context, s *session, in *topicChange) (*plan, error) {
	config, err := topicadmin.AlteredConfig(in.Config, in.Unset)
	if err != nil {
		return nil, err
	}
	t, err := s.describeTopic(ctx, &ops.DescribeTopicRequest{TopicName: in.Name})
	if err != nil {
		return nil, err
	}
	// An unset key returns to the default that the topic was created with, which may differ from the nodes' current default.
	topicadmin.RestoreDefaults(&t.TopicInfo, config, in.Unset)
	change := ops.CreateTopic{TopicID: t.TopicID, TopicName: t.TopicName, NumPartitions: in.Partitions, Config: config}
	if err := checkChange(t, change); err != nil {
		return nil, err
	}
	lost, retentionLoss, err := topicadmin.RetentionLoss(ctx, s.plane, t, config)
	if err != nil {
		return nil, err
	}
	compactionLoss := topicadmin.CompactionLoss(t, config)
	tableLoss := topicadmin.TableLoss(t, config)
	p := &plan{Table: changeTable(t, change), Warnings: changeWarnings(t, change, in.Unset)}
	p.Warnings = append(p.Warnings, schemaadmin.ValidationWarnings(ctx, s.registryFor, t.TopicName, t.Config, config)...)
	p.Warnings = append(p.Warnings, schemaadmin.TableFormatWarnings(ctx, s.registryFor, t.TopicName, t.Config, config)...)
	p.Warnings = append(p.Warnings, topicadmin.TableChangeWarnings(ctx, s.plane, &t.TopicInfo, config)...)
	p.Warnings = append(p.Warnings, topicadmin.TableNameWarnings(ctx, s.plane, t.TopicName, config)...)
	p.Warnings = append(p.Warnings, topicadmin.TableErasureWarnings(ctx, s.plane, t.TopicName, config)...)
	p.Question = strings.Join(strings.Fields(retentionLoss+" "+compactionLoss+" "+tableLoss+" Change topic "+t.TopicName+"?"), " ")
	p.Destructive = lost > 0 || compactionLoss != "" || tableLoss != ""
	// More records expire while the user reads the question, so a new confirmation is needed only if the loss changes by an order of
	// magnitude (the number of digits in lost).
	p.facts = []any{t.TopicID, t.Config, p.Table, p.Warnings, lost > 0, len(fmt.Sprint(lost)), compactionLoss != ""}
	p.apply = func(ctx context.Context) (string, error) {
		_, err := topicadmin.Alter(ctx, s.plane, change, in.Unset)
		return "Topic " + t.TopicName + " was changed.", err
	}
	return p, nil
}

// checkChange rejects a topic change that would remove partitions, changes nothing, or is invalid for the topic. t.Logs has one element per
// existing partition, and a NumPartitions of 0 keeps the count.
func checkChange(t *ops.DescribeTopicResponse, change ops.CreateTopic) error {
	switch partitions := int(change.NumPartitions); {
	case partitions != 0 && partitions < len(t.Logs):
		return fmt.Errorf("topic %s has %s, and none can be removed", t.TopicName, words.Counted(len(t.Logs), "partition"))
	case partitions <= len(t.Logs) && len(change.Config) == 0:
		return errors.New("there is nothing to change: set or remove a config key, or add partitions")
	}
	// CheckSchemasTopic rejects a cleanup policy that would let retention delete the schema registry's records.
	return cmp.Or(validate(change), topicadmin.CheckSchemasTopic(&t.TopicInfo, change))
}

// changeTable returns the preview's table, with the current and the new value of each setting in the change. t.Logs has one element per
// existing partition.
func changeTable(t *ops.DescribeTopicResponse, change ops.CreateTopic) [][]string {
	table := [][]string{{"Setting", "Now", "New"}}
	if int(change.NumPartitions) > len(t.Logs) {
		table = append(table, []string{"partitions", fmt.Sprint(len(t.Logs)), fmt.Sprint(change.NumPartitions)})
	}
	for _, key := range slices.Sorted(maps.Keys(change.Config)) {
		table = append(table, []string{key, topicadmin.Setting(t.Config, key), change.Config[key]})
	}
	return table
}

// changeWarnings returns the warnings about added partitions, and about config keys that have no effect. A classic topic, whose records are
// in brokers' local logs, gets no warnings about config keys.
func changeWarnings(t *ops.DescribeTopicResponse, change ops.CreateTopic, unset []string) (warnings []string) {
	warnings = topicadmin.GrowthWarnings(t, change.NumPartitions)
	if t.Origin != store.OriginClassic.String() {
		warnings = append(warnings, topicadmin.InertWarnings(change.Config, unset...)...)
	}
	return warnings
}

type topicDeletion struct {
	Name      string `json:"name"`
	Permanent bool   `json:"permanent"`
}

// deleteTopic plans the deletion of a topic. The question states whether the topic can be restored afterwards.
func deleteTopic(ctx context.Context, s *session, in *topicDeletion) (*plan, error) {
	t, err := s.describeTopic(ctx, &ops.DescribeTopicRequest{TopicName: in.Name})
	if err != nil {
		return nil, err
	}
	outlook, err := topicadmin.DeletionOutlook(ctx, s.plane, t.TopicID, in.Permanent)
	if err != nil {
		return nil, err
	}
	magnitude := bits.Len64(uint64(topicadmin.ByteSize(t))) // an active topic grows constantly, but rarely doubles
	tableWarnings, table := topicadmin.TableStaysWarnings(ctx, s.plane, &t.TopicInfo, outlook)
	// The user must confirm again if the topic, its Iceberg table, its partition count or its rough size changes, or if the deletion
	// becomes permanent.
	p := &plan{facts: []any{t.TopicID, table, t.Partitions, magnitude, strings.HasSuffix(outlook, topicadmin.Final)}}
	p.Question = topicadmin.DeleteQuestion(t) + " " + outlook
	p.Warnings = append(topicadmin.SchemasWarnings(t.TopicName), tableWarnings...)
	p.Destructive = true
	p.apply = func(ctx context.Context) (string, error) {
		deleted, err := topicadmin.Delete(ctx, s.plane, t.TopicID, in.Permanent)
		if err != nil || deleted.PurgeAt == 0 {
			return "Topic " + t.TopicName + " was deleted permanently.", err
		}
		return fmt.Sprintf("Topic %s was deleted. It can be restored until %s%s.",
			t.TopicName, words.Time(deleted.PurgeAt), topicadmin.WhoRestores(ctx, s.plane)), nil
	}
	return p, nil
}

type topicRestoration struct {
	// ID distinguishes deleted topics that have the same name.
	ID store.TopicID `json:"id"`
	// Name is empty to restore the topic under its old name.
	Name string `json:"name"`
}

// undeleteTopic plans the restoration of a deleted topic from the trash.
func undeleteTopic(ctx context.Context, s *session, in *topicRestoration) (*plan, error) {
	t, err := s.describeTopic(ctx, &ops.DescribeTopicRequest{TopicID: in.ID})
	if err != nil {
		return nil, err
	}
	name, p := cmp.Or(in.Name, t.TopicName), &plan{}
	p.apply = func(ctx context.Context) (string, error) {
		_, err := topicadmin.Undelete(ctx, s.plane, t.TopicID, name)
		return fmt.Sprintf("Topic %s was restored with %s.", name, words.Counted(t.Partitions, "partition")), err
	}
	return p, nil
}
