package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"

	"github.com/twmb/franz-go/pkg/sr"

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

// topics returns a planner that does not wait for the mutation quota, because a request has a short time limit.
func (s *session) topics() *topicadmin.Planner {
	return &topicadmin.Planner{Plane: s.plane, Registry: s.registryFor}
}

// createTopic plans the creation of a topic, which needs a confirmation only if it has warnings.
func createTopic(ctx context.Context, s *session, in *newTopic) (*plan, error) {
	change, err := s.topics().PlanCreate(ctx, topicadmin.Request{Name: in.Name, Partitions: in.Partitions, Config: in.Config})
	if err != nil {
		return nil, err
	}
	p := render(&change.Review, "")
	p.facts = append(p.facts, p.Warnings)
	p.apply = s.applyTopic(change, fmt.Sprintf("Topic %s was created with %s.", in.Name, words.Counted(int(in.Partitions), "partition")))
	return p, nil
}

// applyTopic returns the apply of a plan. Its result is done, and the warnings that only the applied change reveals.
func (s *session) applyTopic(change *topicadmin.Change, done string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		err := s.topics().Apply(ctx, change)
		for _, text := range remedies.ExplainEach(change.FollowUps) {
			done += " Warning: " + text + "."
		}
		return done, err
	}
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
	t, err := s.describeTopic(ctx, &ops.DescribeTopicRequest{TopicName: in.Name})
	if err != nil {
		return nil, err
	}
	request := topicadmin.Request{Partitions: in.Partitions, Config: in.Config, Unset: in.Unset}
	change, err := s.topics().PlanAlter(ctx, &t.TopicInfo, request)
	if err != nil {
		return nil, err
	}
	if !change.Grows() && len(change.Keys) == 0 {
		return nil, errors.New("there is nothing to change: set or remove a config key, or add partitions")
	}
	p := render(&change.Review, "Change topic "+t.TopicName+"?")
	p.Table = [][]string{{"Setting", "Now", "New"}}
	if change.Grows() {
		p.Table = append(p.Table, []string{"partitions", fmt.Sprint(t.Partitions), fmt.Sprint(in.Partitions)})
	}
	for _, k := range change.Keys {
		p.Table = append(p.Table, []string{k.Name, k.From, k.To})
	}
	// More records expire while the user reads the question, so a new confirmation is needed only if the loss changes by an order of
	// magnitude, that is, in its number of digits.
	p.facts = append(p.facts, t.TopicID, t.Config, p.Table, p.Warnings, len(fmt.Sprint(change.LostRecords)))
	p.apply = s.applyTopic(change, "Topic "+t.TopicName+" was changed.")
	return p, nil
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
	mode := topicadmin.ToTrash
	if in.Permanent {
		mode = topicadmin.Permanently
	}
	deletions, err := s.topics().PlanDeletions(ctx, mode, t.TopicInfo)
	if err != nil {
		return nil, err
	}
	deletion := deletions[0]
	p := render(&deletion.Review, topicadmin.DeleteQuestion(t)+" "+deletion.Outlook)
	p.Destructive = true
	// The user must confirm again if the topic, its Iceberg table, its partition count or its rough size changes, or if the deletion
	// becomes permanent. The warnings are not facts, because the warning of a table's lag comes and goes.
	magnitude := bits.Len64(uint64(topicadmin.ByteSize(t))) // an active topic grows constantly, but rarely doubles
	p.facts = []any{t.TopicID, deletion.Table, t.Partitions, magnitude, deletion.Permanent}
	p.apply = func(ctx context.Context) (string, error) {
		err := s.topics().Delete(ctx, deletion)
		if err != nil || deletion.Result.PurgeAt == 0 {
			return "Topic " + t.TopicName + " was deleted permanently.", err
		}
		return fmt.Sprintf("Topic %s was deleted. It can be restored until %s%s.",
			t.TopicName, words.Time(deletion.Result.PurgeAt), topicadmin.WhoRestores(ctx, s.plane)), nil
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
