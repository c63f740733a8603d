package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// logDir stands for the object store, of which every broker has all.
const logDir = "object-store"

// describeLogDirs says how large partitions are.
func (b *Broker) describeLogDirs(ctx context.Context, c *call, r *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	response := kmsg.NewPtrDescribeLogDirsResponse()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
		return response
	}
	dir.Dir = logDir
	logs, names, err := b.describedLogs(ctx, c, r)
	if err == nil {
		dir.Topics, err = b.logSizes(ctx, logs, names)
	}
	if err != nil {
		dir.ErrorCode = planeErrorCode(err)
		dir.Topics = nil
	}
	response.Dirs = append(response.Dirs, dir)
	return response
}

// describedLogs are the existing partitions that a request names, or all, with the names of their topics.
func (b *Broker) describedLogs(
	ctx context.Context, c *call, r *kmsg.DescribeLogDirsRequest,
) (logs []ops.LogRef, names map[store.TopicID]string, err error) {
	names = map[store.TopicID]string{}
	if r.Topics == nil {
		all, err := b.listTopics(ctx, c)
		for i := range all {
			names[all[i].TopicID] = all[i].TopicName
		}
		return c.logsOf(ctx, all), names, err
	}
	for _, asked := range r.Topics {
		for _, p := range asked.Partitions {
			info, err := c.lookup.Find(ctx, b.topics, asked.Topic, store.TopicID{}, p)
			if err != nil {
				return nil, nil, err
			}
			if info != nil && p >= 0 {
				names[info.TopicID] = info.TopicName
				logs = append(logs, ops.LogRef{TopicID: info.TopicID, Partition: p})
			}
		}
	}
	slices.SortFunc(logs, ops.LogRef.Compare)
	return slices.Compact(logs), names, nil
}

// logSizes needs the partitions of a topic to be adjacent.
func (b *Broker) logSizes(
	ctx context.Context, logs []ops.LogRef, names map[store.TopicID]string,
) (topics []kmsg.DescribeLogDirsResponseDirTopic, err error) {
	_, err = split.Each(logs, b.planeLimits().Items, func(_ int, batch []ops.LogRef) error {
		sizes, err := b.plane.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: batch})
		if err != nil {
			return err
		}
		for _, s := range sizes.Responses {
			if s.Error != ops.None {
				continue
			}
			if len(topics) == 0 || topics[len(topics)-1].Topic != names[s.TopicID] {
				topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: names[s.TopicID]})
			}
			last := &topics[len(topics)-1]
			last.Partitions = append(last.Partitions,
				kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: s.Partition, Size: s.ByteSize})
		}
		return nil
	})
	return topics, err
}
