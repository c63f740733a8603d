package broker

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// The types of an acknowledgement.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

// queue is the share group q on one topic. Its rows exist, and it has no members.
type queue struct {
	t          testing.TB
	plane      *api.Embedded
	topic      store.TopicID
	groupEpoch int64
}

// newQueue lets a broker coordinate the group. Its partitions start at their earliest offset, unless config says otherwise.
func newQueue(t testing.TB, plane *api.Embedded, b *Broker, topic string, config ...string) *queue {
	info, err := b.topics.Current(t.Context(), topic, store.TopicID{})
	require.NoError(t, err)
	q := &queue{t: t, plane: plane, topic: info.TopicID}
	self := b.brokers.List(t.Context())[0]
	claimed, err := plane.ClaimGroups(t.Context(),
		&ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: "q", BrokerID: self.ID, BrokerEpoch: self.Epoch}}})
	require.NoError(t, err)
	q.groupEpoch = claimed.Groups[0].GroupEpoch
	put, err := plane.PutGroup(t.Context(),
		&ops.PutGroupRequest{GroupID: "q", GroupEpoch: q.groupEpoch, Sequence: 1, Type: ops.ShareGroupType})
	require.NoError(t, err)
	require.Equal(t, ops.None, put.Error)
	q.configure(append([]string{groupconfig.ShareAutoOffsetReset.Name, "earliest"}, config...)...)
	for partition := range int32(info.Partitions) {
		q.alter(ops.ShareCreate, partition, -1)
	}
	return q
}

// startQueue starts a broker whose groups may have any lock duration and window, with the topic t0.
func startQueue(t *testing.T, partitions int32, config ...string) (*countedBroker, *queue) {
	b := startCounted(t, func(_ *raftnode.Config, c *Config) {
		c.ShareGroups.Min.LockDuration, c.ShareGroups.Min.MaxLocks = time.Millisecond, 1
	})
	b.addTopics(t, 1, partitions)
	return b, newQueue(t, b.embedded, b.Broker, "t0", config...)
}

func (q *queue) configure(keysAndValues ...string) {
	config := map[string]string{}
	for i := 0; i < len(keysAndValues); i += 2 {
		config[keysAndValues[i]] = keysAndValues[i+1]
	}
	_, err := q.plane.PutGroupConfig(q.t.Context(), &ops.PutGroupConfigRequest{GroupID: "q", Config: config})
	require.NoError(q.t, err)
}

func (q *queue) alter(action string, partition int32, start int64) {
	altered, err := q.plane.AlterSharePartitions(q.t.Context(), &ops.AlterSharePartitionsRequest{
		GroupID: "q", GroupEpoch: q.groupEpoch, Action: action,
		Partitions: []ops.AlterSharePartition{{TopicID: q.topic, Partition: partition, StartOffset: start}},
	})
	require.NoError(q.t, err)
	require.Equal(q.t, []ops.Code{ops.None}, altered.Errors)
}

// stored describes the row of partition 0: its start, and runs such as "3-4 finished" or "5-5 x2".
func (q *queue) stored() string {
	found, err := q.plane.GetSharePartitions(q.t.Context(),
		&ops.GetSharePartitionsRequest{Partitions: []ops.SharePartition{{GroupID: "q", TopicID: q.topic}}, WithRuns: true})
	require.NoError(q.t, err)
	parts := []string{fmt.Sprint(found.Partitions[0].StartOffset)}
	for _, r := range found.Partitions[0].Runs {
		if r.Finished {
			parts = append(parts, fmt.Sprintf("%d-%d finished", r.FirstOffset, r.LastOffset))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d x%d", r.FirstOffset, r.LastOffset, r.DeliveryCount))
		}
	}
	return strings.Join(parts, ", ")
}

func (q *queue) awaitStored(want string) {
	q.t.Helper()
	until(q.t, "the row is "+want, func() bool { return q.stored() == want })
}

// fill produces batches with so many records each to partition 0 of t0.
func (l line) fill(batches ...int) {
	for _, records := range batches {
		require.Zero(l.t, l.produce("t0", batchtest.Of(records, nil)).ErrorCode)
	}
}

// fillOnce produces one record to each of these partitions of t0.
func (l line) fillOnce(partitions ...int32) {
	for _, p := range partitions {
		r := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: int32(patience.Milliseconds())}
		r.Topics = []kmsg.ProduceRequestTopic{
			{Topic: "t0", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p, Records: batchtest.Of(1, nil)}}},
		}
		require.NoError(l.t, l.errorOf(r))
	}
}

// queueWorker sends the raw requests of one member.
type queueWorker struct {
	line
	topic      store.TopicID
	partitions []int32
	id         string
	epoch      int32
}

var workers atomic.Int64

// worker fetches partition 0.
func (q *queue) worker(addr string) *queueWorker {
	return &queueWorker{line: dialLine(q.t, addr), topic: q.topic, partitions: []int32{0}, id: fmt.Sprint("member-", workers.Add(1))}
}

// fetchRequest takes the next epoch of the session.
func (w *queueWorker) fetchRequest(maxRecords int32, wait time.Duration) *kmsg.ShareFetchRequest {
	r := kmsg.NewPtrShareFetchRequest()
	r.Version, r.GroupID, r.MemberID, r.ShareSessionEpoch = 2, new("q"), &w.id, w.epoch
	r.MaxWaitMillis, r.MinBytes, r.MaxRecords, r.BatchSize = int32(wait.Milliseconds()), 1, maxRecords, maxRecords
	r.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.topic}}
	for _, p := range w.partitions {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	w.epoch++
	return r
}

// fetch waits for records in the mode batch_optimized.
func (w *queueWorker) fetch(maxRecords int32) string {
	return acquiredIn(w.ask(w.fetchRequest(maxRecords, patience/2)))
}

// fetchExactly waits for records in the mode record_limit.
func (w *queueWorker) fetchExactly(maxRecords int32) string {
	r := w.fetchRequest(maxRecords, patience/2)
	r.ShareAcquireMode = 1
	return acquiredIn(w.ask(r))
}

// poll hardly waits.
func (w *queueWorker) poll() string {
	return acquiredIn(w.ask(w.fetchRequest(500, 20*time.Millisecond)))
}

// acquiredIn describes a response by its errors, and by ranges with their delivery counts, such as "0-4 x1".
func acquiredIn(response kmsg.Response) string {
	r := response.(*kmsg.ShareFetchResponse)
	var parts []string
	if r.ErrorCode != 0 {
		parts = append(parts, kerr.TypedErrorForCode(r.ErrorCode).Message)
	}
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				parts = append(parts, kerr.TypedErrorForCode(p.ErrorCode).Message)
			}
			for _, a := range p.AcquiredRecords {
				parts = append(parts, fmt.Sprintf("%d-%d x%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	return strings.Join(parts, ", ")
}

// acquiredPartitions are those of which a response has records.
func acquiredPartitions(response kmsg.Response) (partitions []int32) {
	for _, topic := range response.(*kmsg.ShareFetchResponse).Topics {
		for _, p := range topic.Partitions {
			if len(p.AcquiredRecords) > 0 {
				partitions = append(partitions, p.Partition)
			}
		}
	}
	return partitions
}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func ackOf(first, last int64, types ...int8) ackBatch {
	return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// ackRequest takes the next epoch of the session.
func (w *queueWorker) ackRequest(batches ...ackBatch) *kmsg.ShareAcknowledgeRequest {
	r := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new("q"), MemberID: &w.id, ShareSessionEpoch: w.epoch, IsRenewAck: true}
	r.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID:    w.topic,
		Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: w.partitions[0], AcknowledgementBatches: batches}},
	}}
	w.epoch++
	return r
}

func (w *queueWorker) ack(first, last int64, types ...int8) error {
	return w.errorOf(w.ackRequest(ackOf(first, last, types...)))
}

// ackEach acknowledges the same offsets in several partitions.
func (w *queueWorker) ackEach(partitions []int32, batches ...ackBatch) error {
	r := w.ackRequest()
	r.Topics[0].Partitions = nil
	for _, p := range partitions {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions,
			kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p, AcknowledgementBatches: batches})
	}
	return w.errorOf(r)
}

// gatedPuts is a control plane whose writes of share partitions each wait for a function to pass them.
type gatedPuts struct {
	*api.Embedded
	gate chan func(put func() error) error
}

func (p gatedPuts) PutSharePartitions(
	ctx context.Context, r *ops.PutSharePartitionsRequest, opts ...api.Option,
) (response *ops.PutSharePartitionsResponse, err error) {
	select {
	case pass := <-p.gate:
		err = pass(func() error {
			response, err = p.Embedded.PutSharePartitions(ctx, r, opts...)
			return err
		})
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
