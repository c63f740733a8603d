package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The types of an acknowledgement, and the acquire modes.
const (
	gap, accept, release, reject, renew int8 = 0, 1, 2, 3, 4
	batchOptimized, recordLimit         int8 = 0, 1
)

// recordsWait is the MaxWaitMillis of a fetch that is to get records.
const recordsWait = 20_000

// exchange is a request of a script, with the response.
type exchange struct {
	what    string
	request kmsg.Request
	facts   facts
}

// queue is a topic and a share group of one name, for one script. After an error it sends nothing more.
type queue struct {
	*generator // its version is that of ShareFetch and ShareAcknowledge
	name       string
	sharers    []*sharer
	exchanges  []exchange
	err        error
}

// prepare sends a request whose response is not compared, until that has no error and satisfies ok.
func prepare[A kmsg.Response](q *queue, r kmsg.Request, ok func(A) bool) {
	if q.err == nil {
		_, q.err = until(q.side, r, ok)
	}
}

func (q *queue) change(r kmsg.Request) {
	prepare[kmsg.Response](q, r, nil)
	if q.err == nil {
		q.err = q.settle()
	}
}

// compare sends a request whose response is compared.
func (q *queue) compare(what string, r kmsg.Request) { q.compareOn(q.side, what, r) }

func (q *queue) compareOn(s *side, what string, r kmsg.Request) kmsg.Response {
	if q.err != nil {
		return r.ResponseKind()
	}
	response, err := s.ask(r)
	if err != nil {
		q.err = fmt.Errorf("%s: %w", what, err)
		return r.ResponseKind()
	}
	if fetch, ok := r.(*shareFetch); ok && fetch.MaxWaitMillis < recordsWait {
		dropEmptyPartitions(fetch, response.(*kmsg.ShareFetchResponse))
	}
	q.exchanges = append(q.exchanges, exchange{what, r, q.factsOf(response)})
	return response
}

// dropEmptyPartitions is for a fetch that hardly waits: Kafka leaves out a partition that it is still loading.
func dropEmptyPartitions(r *shareFetch, response *kmsg.ShareFetchResponse) {
	for i := range response.Topics {
		t := &response.Topics[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.ShareFetchResponseTopicPartition) bool {
			return p.ErrorCode == 0 && p.AcknowledgeErrorCode == 0 && len(p.AcquiredRecords) == 0 && !r.IsRenewAck
		})
	}
}

// create makes the topic, with records in batches of these sizes, which the group reads from their beginning.
func (q *queue) create(batches ...int32) {
	q.change(createTopicWith(q.name, "retention.ms", "-1", "segment.ms", "9000000000000"))
	q.configure("share.auto.offset.reset", "earliest")
	q.write(0, batches...)
}

func (q *queue) setting(key, value string) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
}

func (q *queue) configure(key, value string) { q.change(q.setting(key, value)) }

func (q *queue) write(partition int32, batches ...int32) {
	for _, n := range batches {
		b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: n - 1, NumRecords: n, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
			FirstTimestamp: firstTimestamp, MaxTimestamp: firstTimestamp}
		for i := range n {
			r := kmsg.Record{OffsetDelta: i}
			r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
			b.Records = r.AppendTo(b.Records)
		}
		partitions := []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: q.encode(b, false)}}
		prepare[kmsg.Response](q, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: q.name, Partitions: partitions}}}, nil)
	}
}

// offsets compares the start offsets and lags of all partitions.
func (q *queue) offsets(what string) {
	q.compare(what, &kmsg.DescribeShareGroupOffsetsRequest{Version: q.version - 1,
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: q.name}}})
}

func (q *queue) reset(group, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}},
	}}}
}

// sharer is a member of the group, with a connection of its own.
type sharer struct {
	queue               *queue
	line                *side
	id                  string
	epoch, sessionEpoch int32
	mode                int8
	has                 []int64 // the offsets that it has acquired
}

// join returns a member that has been assigned the topic's only partition.
func (q *queue) join() *sharer {
	m := &sharer{queue: q, line: newSide(q.addr, q.prefix), id: fmt.Sprint("member", len(q.sharers))}
	q.sharers = append(q.sharers, m)
	m.awaitAssignment(1)
	return m
}

func (m *sharer) heartbeat() *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: m.queue.name, MemberID: m.id, MemberEpoch: m.epoch,
		SubscribedTopicNames: []string{m.queue.name}}
}

// awaitAssignment compares nothing: the brokers take different numbers of heartbeats and epochs to get there.
func (m *sharer) awaitAssignment(partitions int) {
	r := m.heartbeat()
	prepare(m.queue, r, func(a *kmsg.ShareGroupHeartbeatResponse) bool {
		m.epoch, r.MemberEpoch = a.MemberEpoch, a.MemberEpoch
		return a.Assignment != nil && len(a.Assignment.TopicPartitions) == 1 &&
			len(a.Assignment.TopicPartitions[0].Partitions) == partitions
	})
}

func (m *sharer) leave() {
	m.epoch = -1
	m.queue.compare("leaving", m.heartbeat())
}

type (
	shareFetch = kmsg.ShareFetchRequest
	shareAck   = kmsg.ShareAcknowledgeRequest
	ackBatch   = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

func acks(first, last int64, types ...int8) ackBatch {
	return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// fetchRequest waits for records of partition 0.
func (m *sharer) fetchRequest(maxRecords int32, batches ...ackBatch) *shareFetch {
	q := m.queue
	var p kmsg.ShareFetchRequestTopicPartition
	for _, b := range batches {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(b))
	}
	return &shareFetch{Version: q.version, GroupID: &q.name, MemberID: &m.id, ShareSessionEpoch: m.sessionEpoch,
		MaxWaitMillis: recordsWait, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: maxRecords, BatchSize: 1, ShareAcquireMode: m.mode,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.id(q.name), Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}}}
}

func (m *sharer) ackRequest(batches ...ackBatch) *shareAck {
	q := m.queue
	partitions := []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}}
	return &shareAck{Version: q.version, GroupID: &q.name, MemberID: &m.id, ShareSessionEpoch: m.sessionEpoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: q.id(q.name), Partitions: partitions}}}
}

func (m *sharer) fetch(what string, maxRecords int32) { m.send(what, m.fetchRequest(maxRecords)) }

// awaitReleased compares the first fetch that gets records. The end of a session does not always wake a fetch that waits in Kafka.
func (m *sharer) awaitReleased(what string) {
	q, before := m.queue, len(m.queue.exchanges)
	for deadline := time.Now().Add(patience); len(m.has) == 0 && q.err == nil && time.Now().Before(deadline); {
		q.exchanges = q.exchanges[:before]
		m.poll(what)
	}
}

// poll is a fetch that hardly waits.
func (m *sharer) poll(what string) {
	r := m.fetchRequest(100)
	r.MaxWaitMillis = 50
	m.send(what, r)
}

func (m *sharer) ack(what string, batches ...ackBatch) { m.send(what, m.ackRequest(batches...)) }

// send compares a request of the member's session.
func (m *sharer) send(what string, r kmsg.Request) {
	code := int16(0)
	switch a := m.queue.compareOn(m.line, what, r).(type) {
	case *kmsg.ShareAcknowledgeResponse:
		code = a.ErrorCode
	case *kmsg.ShareFetchResponse:
		code = a.ErrorCode
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				m.take(p.AcquiredRecords)
			}
		}
	}
	if code == 0 {
		m.sessionEpoch++
	}
}

type acquiredRange = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord

func (m *sharer) take(ranges []acquiredRange) {
	for _, r := range ranges {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			m.has = append(m.has, offset)
		}
	}
	slices.Sort(m.has)
}

// rangesIn joins adjacent ranges of one delivery count, since clients do not care where they are cut.
func rangesIn(ranges []acquiredRange) string {
	ranges = slices.SortedFunc(slices.Values(ranges), func(a, b acquiredRange) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	var parts []string
	for i := 0; i < len(ranges); i++ {
		r := ranges[i]
		for ; i+1 < len(ranges) && ranges[i+1].FirstOffset == r.LastOffset+1 && ranges[i+1].DeliveryCount == r.DeliveryCount; i++ {
			r.LastOffset = ranges[i+1].LastOffset
		}
		parts = append(parts, fmt.Sprintf("%d-%dx%d", r.FirstOffset, r.LastOffset, r.DeliveryCount))
	}
	return strings.Join(parts, " ")
}
