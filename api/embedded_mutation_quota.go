package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// MutationQuota charges the partitions that a request creates or deletes, topic by topic, to a user's controller_mutation_rate. It
// returns 0 if all topics are admitted. Otherwise it charges nothing, and returns how long the user must wait.
type MutationQuota func(user string, partitions []int64) time.Duration

// admitMutations returns THROTTLING_QUOTA_EXCEEDED if a request would exceed the caller's mutation quota. Brokers are exempt, because
// they have already charged their own clients.
func (e *Embedded) admitMutations(ctx context.Context, identity *access.Identity, req ops.Request) error {
	if e.mutations == nil || identity.Kind == access.Node || identity.Kind == access.Owner {
		return nil
	}
	count := e.mutationCounter(req)
	if count == nil || e.isFromBroker(ctx, identity) {
		return nil
	}
	var partitions []int64
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
		partitions, err = count(tx)
		return err
	})
	partitions = slices.DeleteFunc(partitions, func(n int64) bool { return n <= 0 })
	if err != nil || len(partitions) == 0 {
		return err
	}
	user := cmp.Or(identity.Name, ops.AnonymousName)
	wait := e.mutations(user, partitions)
	if wait == 0 {
		return nil
	}
	rejection := ops.Errorf(ops.ThrottlingQuotaExceeded, "user %s would exceed the quota controller_mutation_rate; retry after %s",
		user, wait.Truncate(time.Second)+time.Second)
	if len(partitions) > 1 {
		rejection.Message += ", with one topic in each request"
	}
	rejection.RetryAfterMs = wait.Milliseconds() + 1
	return rejection
}

// mutationCounter returns the function that counts, for each topic, the partitions that a request creates or deletes. It returns nil for
// any other request.
func (e *Embedded) mutationCounter(req ops.Request) func(*store.ReadTx) ([]int64, error) {
	switch r := req.(type) {
	case *ops.CreateTopicsRequest:
		return func(tx *store.ReadTx) ([]int64, error) {
			return countCreatedPartitions(tx, r.Topics, e.limits.Partitions)
		}
	case *ops.DeleteTopicsRequest:
		return func(tx *store.ReadTx) ([]int64, error) { return countLivePartitions(tx, r.TopicIDs) }
	case *ops.TrashTopicsRequest:
		if !r.DryRun {
			return e.mutationCounter(&ops.DeleteTopicsRequest{TopicIDs: r.TopicIDs})
		}
	}
	return nil
}

// countCreatedPartitions omits a topic that will be rejected for its name or its size, as the Kafka listener does.
func countCreatedPartitions(tx *store.ReadTx, topics []ops.CreateTopic, maxPartitions int) (partitions []int64, _ error) {
	for _, asked := range topics {
		owner, isTaken, err := tx.TopicByName(asked.TopicName)
		if err != nil {
			return nil, err
		}
		isValid := topicname.IsLegal(asked.TopicName) && int(asked.NumPartitions) <= maxPartitions
		if !isValid || (isTaken && owner != asked.TopicID) {
			continue
		}
		present, _, err := tx.Topic(asked.TopicID)
		if err != nil {
			return nil, err
		}
		partitions = append(partitions, int64(asked.NumPartitions)-present.Logs)
	}
	return partitions, nil
}

func countLivePartitions(tx *store.ReadTx, ids []store.TopicID) (partitions []int64, _ error) {
	for _, id := range ids {
		topic, _, err := tx.Topic(id)
		if err != nil {
			return nil, err
		}
		if !topic.Deleted {
			partitions = append(partitions, max(topic.Logs, topic.Registrations))
		}
	}
	return partitions, nil
}
