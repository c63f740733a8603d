package kafkaclient

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetLister lists one offset for each partition of the topics.
type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// avoidingUnresponsiveLeaders repeats the request of an unresponsive leader at another broker, since any broker of cpnode can serve any
// partition. Apache Kafka responds with NOT_LEADER_OR_FOLLOWER, which is transient.
func (c *Client) avoidingUnresponsiveLeaders(list offsetLister) offsetLister {
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		listed, err := list(ctx, topics...)
		shards, ok := errors.AsType[*kadm.ShardErrors](err)
		if !ok {
			return listed, err
		}
		if listed == nil {
			listed = kadm.ListedOffsets{}
		}
		for _, shard := range shards.Errs {
			request, ok := shard.Req.(*kmsg.ListOffsetsRequest)
			if !ok || c.watchdog.causeOf(shard.Err) == nil {
				return nil, shard.Err
			}
			response, err := c.listOffsetsAnywhere(ctx, request)
			if err != nil || response == nil {
				return nil, shard.Err
			}
			addListedOffsets(listed, response)
		}
		return listed, nil
	}
}

// listOffsetsAnywhere sends a request to the first broker that is not known to be unresponsive. It returns nil if there is none.
func (c *Client) listOffsetsAnywhere(ctx context.Context, request *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	brokers, err := c.admin.ListBrokers(ctx)
	for _, b := range brokers {
		if !c.watchdog.isUnresponsive(brokerAddr(b.Host, b.Port)) {
			return request.RequestWith(ctx, c.kafka.Broker(int(b.NodeID)))
		}
	}
	return nil, err
}

func addListedOffsets(to kadm.ListedOffsets, response *kmsg.ListOffsetsResponse) {
	for _, t := range response.Topics {
		if to[t.Topic] == nil {
			to[t.Topic] = map[int32]kadm.ListedOffset{}
		}
		for _, p := range t.Partitions {
			to[t.Topic][p.Partition] = kadm.ListedOffset{
				Topic: t.Topic, Partition: p.Partition, Timestamp: p.Timestamp, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
				Err: kerr.ErrorForCode(p.ErrorCode),
			}
		}
	}
}
