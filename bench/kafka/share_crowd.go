package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/server/localcluster"
)

// settleTime is how long members that join together take to get their final assignments.
func (p *peer) settleTime() time.Duration {
	settle := heartbeatInterval + time.Second
	if p.cluster == nil { // Apache Kafka assigns a partition only after it has created its state
		settle += heartbeatInterval
	}
	return size(p.run, settle, 0)
}

// jobs creates a topic with records in batches as small as Java's, and the share group of the same name.
func (p *peer) jobs(ctx context.Context, partitions int, records int64) (*stream, error) {
	s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaLog, producers: zones,
		settings: []clientSetting{{"batches of 16 KiB", kgo.ProducerBatchMaxBytes(16 << 10)}}})
	if err != nil {
		return nil, err
	}
	defer s.closeProducers()
	return s, errors.Join(s.fill(ctx, records), p.startAtEarliest(ctx, s.topic))
}

// startAtEarliest lets a new share group read a backlog.
func (p *peer) startAtEarliest(ctx context.Context, group string) error {
	p.run.setting("`" + groupconfig.ShareAutoOffsetReset.Name + "=earliest`")
	c, err := p.client(anyZone)
	if err != nil {
		return err
	}
	defer c.Close()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: groupconfig.ShareAutoOffsetReset.Name, Value: new("earliest")}},
	}}}
	response, err := request.RequestWith(ctx, c)
	if err == nil {
		err = kerr.ErrorForCode(response.Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("configuring the group %s: %w", group, err)
	}
	return nil
}

// emptyCaches restarts cpnode. It leaves Apache Kafka as it is.
func (p *peer) emptyCaches(ctx context.Context) error {
	if p.cluster == nil {
		return nil
	}
	p.run.setting("no merging")
	return p.restart(ctx, noMerging...)
}

// oneAtATime are the options of a member of the topic's share group that takes single records.
func (s *stream) oneAtATime() []kgo.Opt {
	s.peer.run.setting("`ShareMaxRecords(1)`, `ShareMaxRecordsStrict`")
	return []kgo.Opt{kgo.ShareGroup(s.topic), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()}
}

// crowd is the franz-go members of a share group or a consumer group, and what they have got. A record counts once, however
// often it is delivered.
type crowd struct {
	stream  *stream
	clients []*kgo.Client
	stop    context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	partitions []deliveries
	received   int64
	err        error
}

// deliveries are those of one partition.
type deliveries struct {
	seen []bool // by offset
}

// process is what a member does with the records of one poll, before they count.
type process func(context.Context, *kgo.Client) error

// join starts members that do not poll yet.
func (s *stream) join(members int, options ...kgo.Opt) (*crowd, error) {
	c := &crowd{stream: s, stop: func() {}, partitions: make([]deliveries, s.partitions)}
	for i := range c.partitions {
		c.partitions[i].seen = make([]bool, s.sent/int64(s.partitions)+1)
	}
	defer s.peer.onClose(c.close) // so that it runs before those of the clients
	for range members {
		client, err := s.peer.client(anyZone, append(options, kgo.ConsumeTopics(s.topic))...)
		if err != nil {
			return nil, err
		}
		c.clients = append(c.clients, client)
	}
	return c, nil
}

func (c *crowd) start(ctx context.Context, do process) {
	ctx, c.stop = context.WithCancel(ctx)
	for _, client := range c.clients {
		c.running.Go(func() {
			for ctx.Err() == nil {
				fetches := client.PollFetches(ctx)
				if fetches.NumRecords() > 0 {
					c.count(fetches, do(ctx, client))
				}
			}
		})
	}
}

func (c *crowd) count(fetches kgo.Fetches, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		d := &c.partitions[r.Partition]
		if len(r.Value) != recordBytes || decodeStamp(r.Value).partition != r.Partition || r.Offset >= int64(len(d.seen)) {
			err = fmt.Errorf("partition %d, offset %d: unexpected record of %d bytes", r.Partition, r.Offset, len(r.Value))
			return
		}
		if !d.seen[r.Offset] {
			c.received++
		}
		d.seen[r.Offset] = true
	})
	if c.err == nil {
		c.err = err
	}
}

// await returns when a condition holds, which it tests under the crowd's lock.
func (c *crowd) await(ctx context.Context, what string, holds func() bool) error {
	return localcluster.Within(ctx, c.stream.peer.run.work.limit, what, func() (bool, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return holds(), c.err
	})
}

// progress waits until so many records have arrived in all, or the time is over. It returns how many have meanwhile.
func (c *crowd) progress(ctx context.Context, total int64, length time.Duration) (arrived int64, err error) {
	c.mu.Lock()
	before, end := c.received, now()+length
	c.mu.Unlock()
	err = c.await(ctx, "the end of a phase", func() bool {
		arrived = c.received - before
		return c.received >= total || now() >= end
	})
	return arrived, err
}

// close is idempotent. The members leave side by side, since each waits for its brokers.
func (c *crowd) close() {
	c.stop()
	c.running.Wait()
	for _, client := range c.clients {
		c.running.Go(client.Close)
	}
	c.running.Wait()
}

// acceptLater leaves the records to the next poll, which accepts them.
func acceptLater(context.Context, *kgo.Client) error { return nil }

// acceptNow waits for the response.
func acceptNow(ctx context.Context, c *kgo.Client) error {
	c.MarkAcks(kgo.AckAccept)
	return c.FlushAcks(ctx)
}
