package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
)

// lookupTimeout bounds a request to the source that writes nothing. It is far below the timeouts of clients.
const lookupTimeout = 5 * time.Second

var errNoSource = errors.New("migration.source.file is not set on this broker")

// link is one client's connections to the source. It is not safe for concurrent use.
type link struct {
	source   *source.Source
	silence  *silence
	clientID string

	client  *kgo.Client // nil before the first use
	version int64       // of the settings that it was made with
	leaders map[ops.LogRef]int32
}

func (l *link) close() {
	if l.client != nil {
		l.client.Close()
		l.client = nil
	}
}

// connect replaces the client if migration.source.file has changed.
func (l *link) connect() error {
	if l.source == nil {
		return errNoSource
	}
	options, version, err := l.source.Options()
	if err != nil || (l.client != nil && version == l.version) {
		return err
	}
	l.close()
	l.version = version
	l.leaders = map[ops.LogRef]int32{}
	options = append(options, kgo.ClientID(l.clientID), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableClientMetrics())
	l.client, err = kgo.NewClient(options...)
	return err
}

// produce sends each batch to its leader once, and sets its result. The error explains one of the failures.
func (l *link) produce(ctx context.Context, round []*batch) (throttleMs int32, err error) {
	for _, b := range round {
		b.result = errorResult(kerr.NotEnoughReplicas) // unless it is sent
	}
	if err := l.connect(); err != nil {
		return 0, err
	}
	// With acks=0 no response is held up, and a batch that fails is lost.
	patient := !slices.ContainsFunc(round, func(b *batch) bool { return !b.Unacknowledged })
	var lookupErr error
	if slices.ContainsFunc(round, l.lacksLeader) {
		lookupErr = l.request(ctx, anyBroker, patient, func(ctx context.Context) error { return l.findLeaders(ctx, round) })
	}
	requests := map[int32]*produceRequest{}
	for _, b := range round {
		if leader, known := l.leaders[b.Log]; known {
			requests[leader] = cmp.Or(requests[leader], &produceRequest{})
			requests[leader].batches = append(requests[leader].batches, b)
		}
	}
	var sending errgroup.Group
	for leader, r := range requests {
		sending.Go(func() error {
			return l.request(ctx, leader, patient, func(ctx context.Context) error { return r.send(ctx, l.client.Broker(int(leader))) })
		})
	}
	err = sending.Wait()
	for _, r := range requests {
		throttleMs = max(throttleMs, r.throttleMs)
	}
	for _, b := range round {
		if b.result.Code != 0 {
			delete(l.leaders, b.Log)
		}
	}
	return throttleMs, cmp.Or(lookupErr, err)
}

// request calls send for a broker. Unless it is patient, it gives up on a broker that is silent.
func (l *link) request(ctx context.Context, broker int32, patient bool, send func(context.Context) error) error {
	switch {
	case patient:
		return send(ctx)
	case l.silence.isSilent(broker):
		return errSilent
	}
	ctx, stop := l.silence.watch(ctx, broker)
	defer stop()
	err := send(ctx)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

func (l *link) lacksLeader(b *batch) bool {
	_, known := l.leaders[b.Log]
	return !known
}

// findLeaders asks the source for the leaders that are not known. It finds none if a topic there has the copy's name but another ID.
func (l *link) findLeaders(ctx context.Context, round []*batch) error {
	request := kmsg.NewPtrMetadataRequest()
	topics := map[string]*ops.TopicInfo{}
	for _, b := range round {
		if l.lacksLeader(b) && topics[b.Topic] == nil {
			topics[b.Topic] = b.topic
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(b.Topic)})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	response, err := requestMetadata(ctx, l.client, request)
	if err != nil {
		return err
	}
	for i := range response.Topics {
		if t := &response.Topics[i]; t.Topic != nil && topics[*t.Topic] != nil {
			err = cmp.Or(err, l.recordLeaders(topics[*t.Topic], response.ClusterID, t))
		}
	}
	return err
}

// requestMetadata returns when ctx ends, which the client itself does not while it waits for the handshake of a new connection.
func requestMetadata(ctx context.Context, client *kgo.Client, request *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	var response *kmsg.MetadataResponse
	done := make(chan error, 1)
	go func() {
		var err error
		response, err = request.RequestWith(ctx, client)
		done <- err
	}()
	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *link) recordLeaders(topic *ops.TopicInfo, clusterID *string, found *kmsg.MetadataResponseTopic) error {
	if err := source.CheckTopic(topic, clusterID, found); err != nil {
		return err
	}
	for _, p := range found.Partitions {
		if p.Leader >= 0 {
			l.leaders[ops.LogRef{TopicID: topic.TopicID, Partition: p.Partition}] = p.Leader
		}
	}
	return nil
}

// produceRequest is the batches of a round that have one leader.
type produceRequest struct {
	batches    []*batch
	throttleMs int32
}

func (r *produceRequest) send(ctx context.Context, leader *kgo.Broker) error {
	deadline := slices.MinFunc(r.batches, func(a, b *batch) int { return a.Deadline.Compare(b.Deadline) }).Deadline
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	sent := make(source.ByPartition[*batch], 2*len(r.batches))
	for _, b := range r.batches {
		b.result = errorResult(kerr.RequestTimedOut) // unless the source responds
		sent.Add(b.topic, b.Log.Partition, b)
	}
	response, err := r.encode(time.Until(deadline)).RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	r.throttleMs = response.ThrottleMillis
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			switch b := sent[source.Partition{Topic: t.Topic, TopicID: t.TopicID, Index: p.Partition}]; {
			case b == nil:
			case p.ErrorCode != 0:
				b.result = errorResult(clientError(p.ErrorCode))
				err = fmt.Errorf("%s-%d: %w", b.Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode))
			default:
				b.result = write.Result{BaseOffset: p.BaseOffset, LogStartOffset: p.LogStartOffset, LogAppendTime: p.LogAppendTime}
			}
		}
	}
	return err
}

func (r *produceRequest) encode(timeout time.Duration) *kmsg.ProduceRequest {
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.TimeoutMillis = int32(max(1, timeout.Milliseconds()))
	slices.SortFunc(r.batches, func(a, b *batch) int { return a.Log.Compare(b.Log) })
	for i, b := range r.batches {
		if i == 0 || r.batches[i-1].Log.TopicID != b.Log.TopicID {
			request.Topics = append(request.Topics, kmsg.ProduceRequestTopic{Topic: b.Topic, TopicID: b.topic.Migration.SourceTopicID})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: b.Log.Partition, Records: b.Records})
	}
	return request
}
