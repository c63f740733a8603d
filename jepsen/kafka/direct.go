package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/history"
)

// Broker is a node that serves Kafka's clients.
type Broker struct {
	Node, Addr, Zone string
}

// Zones are those of the brokers under a Load.
var Zones = [...]string{"a", "b", "c"}

// In is more clients of the same history, which use the brokers of a zone while it has any.
func (c *Clients) In(zone string) *Clients { return c.with(kgo.ClientID("diskless_az=" + zone)) }

// direct sends requests to one broker, once each. A library's consumer would hide the faults that matter here: it
// retries errors, and replaces a session when the metadata changes.
type direct struct {
	Broker
	clients *Clients
	client  *kgo.Client
}

func (c *Clients) direct(b Broker) (*direct, error) {
	client, _, err := c.At(b.Addr).In(b.Zone).client(kgo.RequestRetries(0))
	return &direct{b, c, client}, err
}

// directs connects to each broker. The caller closes them, also after an error.
func (c *Clients) directs(brokers []Broker) (all []*direct, err error) {
	for _, b := range brokers {
		d, err := c.direct(b)
		if err != nil {
			return all, err
		}
		all = append(all, d)
	}
	return all, nil
}

func closeAll(directs []*direct) {
	for _, d := range directs {
		d.client.Close()
	}
}

// Request implements kmsg.Requestor.
func (d *direct) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	return d.client.SeedBrokers()[0].Request(ctx, r)
}

// topicRef names a topic for requests of any version.
type topicRef struct {
	name       string
	id         [16]byte
	partitions int32
}

// ensureRef creates a topic and looks up its id.
func (a *Admin) ensureRef(ctx context.Context, topic history.Topic) (topicRef, error) {
	if err := a.EnsureTopic(ctx, topic); err != nil {
		return topicRef{}, err
	}
	var found kadm.TopicDetail
	err := insist(ctx, "the id of "+topic.Name, nil, func(ctx context.Context) error {
		listed, err := a.client.ListTopics(ctx, topic.Name)
		if err != nil {
			return err
		}
		found = listed[topic.Name]
		return found.Err
	})
	return topicRef{topic.Name, found.ID, topic.Partitions}, err
}

// partitionBytes is what a response holds of a partition: a few batches.
const partitionBytes = 16 << 10

// fetchRequest asks for the records from these offsets on, by partition, without a session.
func (t topicRef) fetchRequest(offsets map[int32]int64, maxWait time.Duration) *kmsg.FetchRequest {
	r := kmsg.NewPtrFetchRequest()
	r.MaxWaitMillis, r.MinBytes = int32(maxWait.Milliseconds()), 1
	topic := kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id}
	for partition, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, partitionBytes
		topic.Partitions = append(topic.Partitions, p)
	}
	if len(offsets) > 0 {
		r.Topics = append(r.Topics, topic)
	}
	return r
}

// fetch sends a request for one topic, whose partitions are at these offsets. Records that cannot be decoded are a violation.
func (d *direct) fetch(
	ctx context.Context, t topicRef, r *kmsg.FetchRequest, offsets map[int32]int64,
) (session int32, partitions []kgo.FetchTopicPartition, err error) {
	response, err := r.RequestWith(ctx, d)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return 0, nil, err
	}
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			sent := &topic.Partitions[i]
			options := kgo.ProcessFetchPartitionOpts{Topic: t.name, Partition: sent.Partition, Offset: offsets[sent.Partition]}
			p, _ := kgo.ProcessFetchPartition(options, sent, kgo.DefaultDecompressor(), nil)
			if p.Err != nil && sent.ErrorCode == 0 {
				d.violated(history.KafkaGarbled, t.name, sent.Partition, "from offset %d on: %v", options.Offset, p.Err)
			}
			partitions = append(partitions, kgo.FetchTopicPartition{Topic: t.name, FetchPartition: p})
		}
	}
	return response.SessionID, partitions, nil
}

// readAt fetches once from an offset, as a new consumer, and writes down what it is given.
func (d *direct) readAt(ctx context.Context, t topicRef, partition int32, offset int64) (kgo.FetchTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*askFor)
	defer cancel()
	begin, offsets := d.clients.recorder.Now(), map[int32]int64{partition: offset}
	_, partitions, err := d.fetch(ctx, t, t.fetchRequest(offsets, 0), offsets)
	if err != nil || len(partitions) != 1 {
		return kgo.FetchTopicPartition{}, fmt.Errorf("no answer for partition %d: %w", partition, err)
	}
	d.clients.polled(d.clients.Number(), begin, partitions[0], history.Poll{From: offset})
	return partitions[0], partitions[0].Err
}

// violated writes down what this broker must not have done.
func (d *direct) violated(op, topic string, partition int32, format string, args ...any) {
	r := &history.Record{Op: op, Node: d.Node, Logs: at(topic, partition), Invoke: d.clients.recorder.Now()}
	d.clients.done(r, none{}, none{}, fmt.Errorf("broker %s: %s", d.Node, fmt.Sprintf(format, args...)))
}
