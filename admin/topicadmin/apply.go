package topicadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// A request has at most batchTopics topics, and ends once it has batchPartitions partitions. The leader logs one entry for each topic,
// and a client that waits for more than a second sends its request to a second node too.
const batchTopics, batchPartitions = 50, 5000

// maxDescribed is the number of topics above which one listing is cheaper than describing each topic.
const maxDescribed = 16

// Apply makes the changes in order, and sets Applied in each change that it has made. It stops after the first request with a failure.
func (p *Planner) Apply(ctx context.Context, changes ...*Change) error {
	partitions := func(c *Change) int64 { return int64(c.Topic.NumPartitions) }
	err := sendInBatches(ctx, p, changes, partitions, func(batch []*Change) error {
		request := &ops.CreateTopicsRequest{}
		for _, c := range batch {
			request.Topics = append(request.Topics, c.Topic)
		}
		response, err := p.Plane.CreateTopics(ctx, request)
		if err != nil {
			return review.RequestError(err, len(batch))
		}
		var rejections []string
		for i, c := range batch {
			c.Result = response.Topics[i]
			c.Applied = c.Result.Error == ops.None
			if !c.Applied {
				rejections = append(rejections, rejectionOf(c.Topic.TopicName, c.Result).Error())
			}
		}
		return joinRejections(rejections)
	})
	p.addFollowUps(ctx, slices.DeleteFunc(slices.Clone(changes), func(c *Change) bool { return !c.Applied }))
	return err
}

// joinRejections returns nil if there are no rejections.
func joinRejections(rejections []string) error {
	const maxShown = 5
	switch {
	case len(rejections) == 0:
		return nil
	case len(rejections) > maxShown:
		return fmt.Errorf("%s; and %d more", strings.Join(rejections[:maxShown], "; "), len(rejections)-maxShown)
	}
	return errors.New(strings.Join(rejections, "; "))
}

// sendInBatches calls send until all items are sent. If the node rejects a whole batch, the remaining items go one by one: the error
// then belongs to one topic, and the mutation quota admits one topic whenever the user has no debt.
func sendInBatches[T any](ctx context.Context, p *Planner, items []T, partitions func(T) int64, send func([]T) error) error {
	for limit := batchTopics; len(items) > 0; {
		size := 0
		for sum := int64(0); size < min(limit, len(items)) && sum < batchPartitions; size++ {
			sum += partitions(items[size])
		}
		err := send(items[:size])
		switch {
		case err == nil:
			items = items[size:]
		case size > 1 && review.IsRejection(err):
			limit = 1
		default:
			if err := p.awaitQuota(ctx, err); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitQuota returns nil once the wait that an exceeded quota demands is over. It returns any other failure as it is.
func (p *Planner) awaitQuota(ctx context.Context, failure error) error {
	rejection, ok := errors.AsType[*ops.Error](failure)
	if !ok || rejection.Code != ops.ThrottlingQuotaExceeded || p.OnThrottle == nil {
		return failure
	}
	wait := time.Duration(max(rejection.RetryAfterMs, 1)) * time.Millisecond
	p.OnThrottle(wait)
	return sleep.For(ctx, wait)
}

// addFollowUps checks what only the applied changes reveal. The changes are made, so a topic that cannot be read gets no warning.
func (p *Planner) addFollowUps(ctx context.Context, applied []*Change) {
	compacted := map[store.TopicID]*Change{}
	for _, c := range applied {
		// A table that the user may not describe, or an earlier change of the same plan, may have taken the table's name.
		if !slices.ContainsFunc(c.Warnings, func(n review.Notice) bool { return n.Code == review.TableName }) {
			for _, text := range p.tableNameWarnings(ctx, c.Topic.TopicName, c.changedConfig()) {
				c.FollowUps = append(c.FollowUps, review.Notice{Code: review.TableName, Text: text})
			}
		}
		if slices.ContainsFunc(c.Keys, asksForCompaction) {
			compacted[c.Topic.TopicID] = c
		}
	}
	for _, t := range p.readTopics(ctx, slices.Collect(maps.Keys(compacted))) {
		if c := compacted[t.TopicID]; c != nil {
			c.FollowUps = append(c.FollowUps, notCompactedWarnings(&t)...)
		}
	}
}

func notCompactedWarnings(t *ops.TopicInfo) []review.Notice {
	reason := WhyNotCompacted(t)
	if reason == "" {
		return nil
	}
	return []review.Notice{review.Noticef(review.NotCompacted, "topic %s is %s", t.TopicName, reason)}
}

func asksForCompaction(k KeyChange) bool {
	return k.Name == topicconfig.CleanupPolicy.Name && strings.Contains(k.To, topicconfig.PolicyCompact)
}

// readTopics returns the topics with the ids, as far as they can be read, and possibly other topics.
func (p *Planner) readTopics(ctx context.Context, ids []store.TopicID) (topics []ops.TopicInfo) {
	if len(ids) > maxDescribed {
		if all, err := ListVisible(ctx, p.Plane); err == nil {
			return all.Topics
		}
		return nil
	}
	for _, id := range ids {
		if t, err := p.Plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: id}); err == nil && t.Error == ops.None {
			topics = append(topics, t.TopicInfo)
		}
	}
	return topics
}
