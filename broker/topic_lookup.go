package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// topic resolves a topic for a client. The error is kerr.TopicAuthorizationFailed if the client lacks the permission. A name
// is authorized before it is looked up, so a denial does not reveal whether the topic exists.
func (b *Broker) topic(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	if name != "" && !c.mayTopic(name) {
		return nil, kerr.TopicAuthorizationFailed
	}
	t, err := c.lookup.Find(ctx, b.topics, name, id, partition)
	if name == "" && t != nil && !c.mayTopic(t.TopicName) {
		return nil, kerr.TopicAuthorizationFailed
	}
	return t, err
}

// partition returns the topic of a partition that a client names, or else the error code.
func (b *Broker) partition(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	t, err := b.topic(ctx, c, name, id, partition)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return nil, topicDenied
	case err != nil:
		return nil, kerr.NotLeaderForPartition.Code // the client refreshes its metadata, and retries
	case t == nil && name == "" && (!id.IsZero() || c.hasTopicIDs()):
		return nil, kerr.UnknownTopicID.Code
	case t == nil && name == "" && !c.mayTopic(name):
		return nil, topicDenied
	case t == nil || partition < 0 || int64(partition) >= t.Partitions:
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	return t, 0
}

// topicInTrash returns a deleted topic that can still be restored, or else the error code.
func (b *Broker) topicInTrash(ctx context.Context, id store.TopicID) (*ops.TopicInfo, int16) {
	found, err := b.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: id})
	switch {
	case err != nil:
		return nil, kerr.NotLeaderForPartition.Code
	case found.PurgeAt == 0:
		return nil, kerr.UnknownTopicID.Code
	}
	return &found.TopicInfo, 0
}

// firstVersionWithTopicIDs has the requests that name the topics of partitions by ID. The others do not know UNKNOWN_TOPIC_ID.
var firstVersionWithTopicIDs = map[kmsg.Key]int16{
	kmsg.Produce:          13,
	kmsg.Fetch:            13,
	kmsg.OffsetCommit:     namesTopicsByID,
	kmsg.OffsetFetch:      namesTopicsByID,
	kmsg.TxnOffsetCommit:  txnOffsetCommitByID,
	kmsg.ShareFetch:       0,
	kmsg.ShareAcknowledge: 0,
}

func (c *call) hasTopicIDs() bool {
	first, has := firstVersionWithTopicIDs[kmsg.Key(c.Key())]
	return has && c.GetVersion() >= first
}

// currentTopic is a linearizable lookup, for requests that change a topic or show its config. It checks no permission.
func (b *Broker) currentTopic(ctx context.Context, c *call, name string, id store.TopicID) (*ops.TopicInfo, error) {
	return c.lookup.Current(ctx, b.topics, name, id)
}

// transactionPartition resolves a partition, with the error codes that transactional producers expect.
func (b *Broker) transactionPartition(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (ops.LogRef, int16) {
	info, code := b.partition(ctx, c, name, id, partition)
	switch {
	case info != nil:
		return ops.LogRef{TopicID: info.TopicID, Partition: partition}, 0
	case code == kerr.NotLeaderForPartition.Code: // the lookup failed
		code = kerr.CoordinatorNotAvailable.Code
	}
	return ops.LogRef{}, code
}

// txnOffsetCommitByID is the first version of TxnOffsetCommit that names topics by ID. Its clients also know GROUP_ID_NOT_FOUND and
// STALE_MEMBER_EPOCH.
const txnOffsetCommitByID = 6

// namesTopicsByID is the first version of OffsetCommit and OffsetFetch that names topics by ID.
const namesTopicsByID = 10

// offsetPartition resolves a partition, with the error codes that clients expect of a group coordinator.
func (b *Broker) offsetPartition(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	info, code := b.partition(ctx, c, name, id, partition)
	if code == kerr.NotLeaderForPartition.Code { // the lookup failed
		code = kerr.CoordinatorLoadInProgress.Code
	}
	return info, code
}

// topicKey identifies a topic in a request.
type topicKey struct {
	name string
	id   store.TopicID
}
