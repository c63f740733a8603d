package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func init() {
	answered(1, 4, needs{cluster: access.Describe}, (*Broker).describeLogDirs)
	answered(0, 0, needs{topic: access.Read}, (*Broker).describeProducers)
	answered(0, 0, needs{topic: access.Describe}, (*Broker).describeTopicPartitions)
}

// listTopics is the live topics by name. Without an answer of the cluster they are those that this node has: most
// lists have no place for an error, and a consumer that subscribes by a pattern would give up its partitions.
func (b *Broker) listTopics(ctx context.Context) (all []ops.TopicInfo, err error) {
	var options []api.Option
	for request := (ops.ListTopicsRequest{}); ; {
		page, err := b.plane.ListTopics(ctx, &request, options...)
		if err != nil && options == nil {
			options = []api.Option{api.Stale()}
			continue
		}
		if err != nil {
			b.logger.Warn("kafka: topics cannot be listed", "error", err)
			return nil, err
		}
		all = append(all, slices.DeleteFunc(page.Topics, func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 })...)
		if request.After = page.Next; page.Next == "" {
			slices.SortFunc(all, func(x, y ops.TopicInfo) int { return cmp.Compare(x.TopicName, y.TopicName) })
			return all, nil
		}
	}
}

// seenTopics is those of listTopics that a client may know of.
func (b *Broker) seenTopics(ctx context.Context, c *call) []ops.TopicInfo {
	c.lists(c.needs.topic.Topic)
	all, _ := b.listTopics(ctx) // it is in the log
	return slices.DeleteFunc(all, func(t ops.TopicInfo) bool { return !c.seesTopic(t.TopicName) })
}

// logDir stands for the object store, of which every broker has all.
const logDir = "object-store"

// describeLogDirs says how large partitions are.
func (b *Broker) describeLogDirs(ctx context.Context, c *call, r *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	response, dir := kmsg.NewPtrDescribeLogDirsResponse(), kmsg.NewDescribeLogDirsResponseDir()
	if !c.mayCluster() {
		response.ErrorCode = clusterRefused
		return response
	}
	dir.Dir = logDir
	measure := func(info *ops.TopicInfo, partitions []int32) {
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: info.TopicName}
		logs := &ops.GetLogInfoRequest{}
		for _, p := range partitions {
			logs.Requests = append(logs.Requests, ops.LogRef{TopicID: info.TopicID, Partition: p})
		}
		sizes, err := b.plane.GetLogInfo(ctx, logs)
		if err != nil {
			dir.ErrorCode = failure(err)
			return
		}
		for _, s := range sizes.Responses {
			if s.Error == ops.None {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: s.Partition, Size: s.ByteSize})
			}
		}
		dir.Topics = append(dir.Topics, topic)
	}
	if r.Topics == nil {
		all, err := b.listTopics(ctx)
		if err != nil {
			dir.ErrorCode = failure(err)
		}
		for i := 0; i < len(all) && dir.ErrorCode == 0; i++ {
			measure(&all[i], numbers(all[i].Partitions))
		}
	}
	for i := range r.Topics {
		if info, err := b.topics.Find(ctx, r.Topics[i].Topic, store.TopicID{}, 0); err == nil && info != nil {
			measure(info, r.Topics[i].Partitions)
		}
	}
	response.Dirs = append(response.Dirs, dir)
	return response
}

// numbers are 0 to n-1.
func numbers(n int64) []int32 {
	all := make([]int32, n)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// describeProducers says which idempotent producers partitions remember.
func (b *Broker) describeProducers(ctx context.Context, c *call, r *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	response := kmsg.NewPtrDescribeProducersResponse()
	for i := range r.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: r.Topics[i].Topic}
		for _, asked := range r.Topics[i].Partitions {
			p := kmsg.DescribeProducersResponseTopicPartition{Partition: asked}
			var info *ops.TopicInfo
			if info, p.ErrorCode = b.partition(ctx, c, topic.Topic, store.TopicID{}, asked); info != nil {
				p.ActiveProducers, p.ErrorCode = b.producers(ctx, ops.LogRef{TopicID: info.TopicID, Partition: asked})
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func (b *Broker) producers(ctx context.Context, log ops.LogRef) (all []kmsg.DescribeProducersResponseTopicPartitionActiveProducer, code int16) {
	state, err := b.plane.GetProducerState(ctx, &ops.GetProducerStateRequest{Requests: []ops.LogRef{log}})
	if err != nil {
		return nil, failure(err)
	}
	entries := state.Responses[0].Entries
	for i, e := range entries {
		if i+1 < len(entries) && entries[i+1].ProducerID == e.ProducerID { // a later batch of it follows
			continue
		}
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastSequence, p.LastTimestamp = e.ProducerID, int32(e.ProducerEpoch), e.LastSequence, e.BatchMaxTimestamp
		p.CoordinatorEpoch, p.CurrentTxnStartOffset = -1, -1
		all = append(all, p)
	}
	return all, errcode.Of(state.Responses[0].Error)
}

// maxDescribedPartitions bounds one answer, as Kafka's max.request.partition.size.limit.
const maxDescribedPartitions = 2000

// describeTopicPartitions is Metadata in pages. No topics ask for all.
func (b *Broker) describeTopicPartitions(ctx context.Context, c *call, r *kmsg.DescribeTopicPartitionsRequest) *kmsg.DescribeTopicPartitionsResponse {
	response := kmsg.NewPtrDescribeTopicPartitionsResponse()
	page := describedPage{call: c, response: response, leaders: cluster.LeadersFor(b.brokersFor(ctx, c), c.clientID), left: maxDescribedPartitions}
	if r.ResponsePartitionLimit > 0 {
		page.left = min(page.left, int(r.ResponsePartitionLimit))
	}
	begin := kmsg.NewDescribeTopicPartitionsRequestCursor()
	if r.Cursor != nil {
		begin = *r.Cursor
	}
	if len(r.Topics) == 0 {
		for _, info := range b.seenTopics(ctx, c) {
			if info.TopicName >= begin.Topic && !page.add(&info, begin) {
				break
			}
		}
		return response
	}
	slices.SortFunc(r.Topics, func(x, y kmsg.DescribeTopicPartitionsRequestTopic) int { return cmp.Compare(x.Topic, y.Topic) })
	for i := range r.Topics {
		name := r.Topics[i].Topic
		if name < begin.Topic {
			continue
		}
		info, err := b.topic(ctx, c, name, store.TopicID{}, 0)
		if err != nil || info == nil {
			t := kmsg.NewDescribeTopicPartitionsResponseTopic()
			if t.Topic, t.ErrorCode = &name, kerr.UnknownTopicOrPartition.Code; errors.Is(err, kerr.TopicAuthorizationFailed) {
				t.ErrorCode = topicRefused
			} else if err != nil {
				t.ErrorCode = kerr.LeaderNotAvailable.Code
			}
			response.Topics = append(response.Topics, t)
		} else if !page.add(info, begin) {
			break
		}
	}
	return response
}

// describedPage is an answer that fills up.
type describedPage struct {
	call     *call
	response *kmsg.DescribeTopicPartitionsResponse
	leaders  cluster.Leaders
	left     int // partitions
}

// add adds a topic's partitions, and says whether there may be room for more.
func (d *describedPage) add(info *ops.TopicInfo, begin kmsg.DescribeTopicPartitionsRequestCursor) bool {
	known := topicMetadata(d.leaders, info)
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic, t.TopicID = known.Topic, known.TopicID
	t.AuthorizedOperations = d.call.operations(ops.ResourceTopic, info.TopicName)
	for i := range known.Partitions {
		from := &known.Partitions[i]
		if info.TopicName == begin.Topic && from.Partition < begin.Partition {
			continue
		}
		if d.left == 0 {
			next := kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: info.TopicName, Partition: from.Partition}
			d.response.NextCursor = &next
			break
		}
		d.left--
		p := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		p.Partition, p.ErrorCode, p.LeaderID, p.LeaderEpoch, p.Replicas, p.ISR = from.Partition, from.ErrorCode, from.Leader, from.LeaderEpoch, from.Replicas, from.ISR
		p.EligibleLeaderReplicas, p.LastKnownELR = []int32{}, []int32{} // Java takes no null
		t.Partitions = append(t.Partitions, p)
	}
	if len(t.Partitions) > 0 {
		d.response.Topics = append(d.response.Topics, t)
	}
	return d.response.NextCursor == nil
}
