package groupadmin

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// Planner plans the changes of a group's offsets, and the deletion of groups. Kafka's ApplyReset, ApplyOffsetDeletion and DeleteGroup
// apply the plans.
type Planner struct {
	Kafka *kafkaclient.Client
	// DeadLetters returns the status of a share group's dead-letter topic, or nil if the group has none. Only a node knows it.
	DeadLetters func(ctx context.Context, group string) (*console.DeadLetters, error)
}

// PlanReset plans to move a group's offsets.
func (p *Planner) PlanReset(ctx context.Context, o kafkaclient.ResetOptions) (*kafkaclient.Reset, error) {
	plan, err := p.Kafka.PlanReset(ctx, o)
	if err == nil {
		p.reviewReset(ctx, plan, o.Topics)
	}
	return plan, err
}

// PlanCopy plans to give a group the offsets of another group.
func (p *Planner) PlanCopy(ctx context.Context, o kafkaclient.CopyOptions) (*kafkaclient.Reset, error) {
	plan, err := p.Kafka.PlanCopy(ctx, o)
	if err == nil {
		p.reviewReset(ctx, plan, o.Topics)
	}
	return plan, err
}

// reviewReset takes the topics and partitions that the user has named.
func (p *Planner) reviewReset(ctx context.Context, plan *kafkaclient.Reset, named map[string][]int32) {
	if !plan.Share || plan.NewGroup {
		return
	}
	topics := map[string][]int32{}
	for _, change := range plan.Partitions {
		topics[change.Topic] = named[change.Topic]
	}
	p.warnOfDeadLetters(ctx, &plan.Review, plan.Group, topics)
}

// PlanOffsetDeletion plans to delete a group's offsets in some topics.
func (p *Planner) PlanOffsetDeletion(ctx context.Context, id string, topics map[string][]int32) (*kafkaclient.OffsetDeletion, error) {
	plan, err := p.Kafka.PlanOffsetDeletion(ctx, id, topics)
	if err == nil && plan.Share {
		p.warnOfDeadLetters(ctx, &plan.Review, id, topics)
	}
	return plan, err
}

// Deletion is the plan to delete groups.
type Deletion struct {
	review.Review
	Groups   []*kafkaclient.Group
	Question string
}

// PlanDeletion fails if one of the groups is missing or has members.
func (p *Planner) PlanDeletion(ctx context.Context, ids ...string) (*Deletion, error) {
	plan := &Deletion{Question: fmt.Sprintf("Delete %s (%s) with all committed offsets? This cannot be undone.",
		words.Counted(len(ids), "group"), strings.Join(ids, ", "))}
	for _, id := range ids {
		g, err := p.Kafka.DeletableGroup(ctx, id)
		if err != nil {
			return nil, err
		}
		plan.Groups = append(plan.Groups, g)
		if g.Type == kafkaclient.ShareType {
			topics := map[string][]int32{}
			for _, topic := range g.Topics() {
				topics[topic] = nil
			}
			p.warnOfDeadLetters(ctx, &plan.Review, id, topics)
		}
	}
	return plan, nil
}

// warnOfDeadLetters warns that a change of a share group's state drops the failed records whose dead-letter records are not stored yet.
// topics has the affected partitions of each topic, or nil for all. The brokers have shown those topics to the user, so the count reveals
// nothing about a hidden topic.
func (p *Planner) warnOfDeadLetters(ctx context.Context, r *review.Review, group string, topics map[string][]int32) {
	status, err := p.DeadLetters(ctx, group)
	if err != nil && p.mayHaveDeadLetterTopic(ctx, group) {
		r.Warnf(review.Unchecked, "this change drops any dead-letter records that group %s has not written yet; "+
			"whether some are waiting was not checked: %v", safetext.Name(group), err)
	}
	if err != nil || status == nil {
		return
	}
	var waiting int64
	var bound string
	for topic, partitions := range topics {
		waiting += status.WaitingByTopic[topic]
		if len(partitions) > 0 && status.WaitingByTopic[topic] > 0 {
			bound = "up to "
		}
	}
	if len(status.WaitingByTopic) == 0 { // a node of release 0.8.0 reports only the sum
		waiting, bound = status.Waiting, "up to "
	}
	if status.Incomplete && (waiting == 0 || bound != "") {
		r.Warnf(review.DeadLetterLoss, "this change drops any dead-letter records that group %s has not yet written to topic %s; "+
			"the group has too many partitions to count them", safetext.Name(group), status.Topic)
		return
	}
	if status.Incomplete {
		bound = "at least "
	}
	if waiting > 0 {
		r.Warnf(review.DeadLetterLoss, "this change drops %s%s that group %s has not yet written to topic %s",
			bound, words.Counted(waiting, "waiting dead-letter record"), safetext.Name(group), status.Topic)
	}
}

func (p *Planner) mayHaveDeadLetterTopic(ctx context.Context, group string) bool {
	settings, err := p.Kafka.GroupConfig(ctx, group)
	return err != nil || groupconfig.DeadLetterTopic.Text(kafkaclient.OwnConfig(settings)) != ""
}
