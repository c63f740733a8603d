package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// logDir stands for the object store.
const logDir = "object-store"

// describeLogDirs lists the partitions of which Metadata names this broker as a replica. Tools add up the sizes that all brokers
// report, and the object store has each partition once. So one replica reports the size, and the others 0.
func (b *Broker) describeLogDirs(ctx context.Context, c *call, r *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	response := kmsg.NewPtrDescribeLogDirsResponse()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
		return response
	}
	dir.Dir = logDir
	logs, topics, err := b.describedLogs(ctx, c, r)
	if err == nil {
		dir.Topics, err = b.logSizes(ctx, c, logs, topics)
	}
	if err != nil {
		dir.ErrorCode = planeErrorCode(err)
		dir.Topics = nil
	}
	response.Dirs = append(response.Dirs, dir)
	return response
}

// describedLogs are the existing partitions that a request names, or all, with their topics.
func (b *Broker) describedLogs(
	ctx context.Context, c *call, r *kmsg.DescribeLogDirsRequest,
) (logs []ops.LogRef, topics map[store.TopicID]*ops.TopicInfo, err error) {
	topics = map[store.TopicID]*ops.TopicInfo{}
	if r.Topics == nil {
		all, err := b.listTopics(ctx, c)
		for i := range all {
			topics[all[i].TopicID] = all[i]
		}
		return c.logsOf(ctx, all), topics, err
	}
	for _, asked := range r.Topics {
		for _, p := range asked.Partitions {
			info, err := c.lookup.Find(ctx, b.topics, asked.Topic, store.TopicID{}, p)
			if err != nil {
				return nil, nil, err
			}
			if checkPartition(info, p) == 0 {
				topics[info.TopicID] = info
				logs = append(logs, ops.LogRef{TopicID: info.TopicID, Partition: p})
			}
		}
	}
	slices.SortFunc(logs, ops.LogRef.Compare)
	return slices.Compact(logs), topics, nil
}

// replicaRole says whether a client takes this broker for a replica of a partition, and for the one that reports its size. That is
// the leader, unless the assigned replicas lack it: clients ask only replicas.
func (b *Broker) replicaRole(c *call, view *cluster.View, topic *ops.TopicInfo, partition int32) (isReplica, hasSize bool) {
	leader := view.Leader(topic, partition)
	if leader == nil {
		return false, false
	}
	replicas := view.Replicas(topic, partition, leader)
	isHere := func(id int32) bool { return b.hasOwnAddress(c, view.ByID(id)) }
	return slices.ContainsFunc(replicas, isHere), isHere(replicas[max(slices.Index(replicas, leader.ID), 0)])
}

// logSizes describes this broker's replicas among the logs. It needs the partitions of a topic to be adjacent.
func (b *Broker) logSizes(
	ctx context.Context, c *call, logs []ops.LogRef, infos map[store.TopicID]*ops.TopicInfo,
) (topics []kmsg.DescribeLogDirsResponseDirTopic, err error) {
	view := b.viewOf(ctx, c)
	sizedElsewhere := map[ops.LogRef]bool{}
	logs = slices.DeleteFunc(logs, func(log ops.LogRef) bool {
		isReplica, hasSize := b.replicaRole(c, view, infos[log.TopicID], log.Partition)
		if isReplica && !hasSize {
			sizedElsewhere[log] = true
		}
		return !isReplica
	})
	_, err = split.Each(logs, b.planeLimits().Items, func(_ int, batch []ops.LogRef) error {
		sizes, err := b.plane.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: batch})
		if err != nil {
			return err
		}
		for _, s := range sizes.Responses {
			if s.Error != ops.None {
				continue
			}
			if name := infos[s.TopicID].TopicName; len(topics) == 0 || topics[len(topics)-1].Topic != name {
				topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: name})
			}
			if sizedElsewhere[ops.LogRef{TopicID: s.TopicID, Partition: s.Partition}] {
				s.ByteSize = 0
			}
			last := &topics[len(topics)-1]
			last.Partitions = append(last.Partitions,
				kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: s.Partition, Size: s.ByteSize})
		}
		return nil
	})
	return topics, err
}
