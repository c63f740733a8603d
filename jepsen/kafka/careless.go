package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
)

const (
	// bystanders holds the valid records that are sent beside mistakes, and in its second partition those with a
	// false timestamp in their header.
	bystanders = "bystanders"
	rejected   = "rejected" // gets only invalid batches

	mistakeEvery = 300 * time.Millisecond
	// A mistake hurts others if a valid request fails beside it and succeeds alone, so many times in turn. Faults
	// make no such difference.
	hurtTimes = 4
)

// mistake is something that a careless client sends.
type mistake struct {
	name string
	// try sends a valid request, alone or beside the mistake, and returns the error of the valid one.
	try func(c *careless, ctx context.Context, d *direct, m *mistake, alone bool) error
	// spoil makes a batch wrong.
	spoil func(*kmsg.RecordBatch)
}

const gzipCodec = 1

var mistakes = []mistake{
	{"a producer id with sequence -1", (*careless).sendInvalid, func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch = 1<<40, 0 }},
	{"a false record count", (*careless).sendInvalid, func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 3, 2 }},
	{"a false last offset delta", (*careless).sendInvalid, func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 1000 }},
	{"a truncated record", (*careless).sendInvalid, func(b *kmsg.RecordBatch) { b.Records = b.Records[:len(b.Records)-5] }},
	{"false gzip", (*careless).sendInvalid, func(b *kmsg.RecordBatch) { b.Attributes = gzipCodec }},
	{"a false largest timestamp", (*careless).sendMisdated, func(b *kmsg.RecordBatch) { b.MaxTimestamp = 0 }},
	{"offset metadata and group ids that are not UTF-8", (*careless).commitGarbage, nil},
	{"requests that are announced and never sent", (*careless).fallSilent, nil},
}

// careless makes one mistake after the other, on one goroutine.
type careless struct {
	clients              *Clients
	id                   int
	bystanders, rejected topicRef
	next                 int64 // number of a record
}

// AddCareless starts a client that makes mistakes, which must cost no other client anything.
func (l *Load) AddCareless(ctx context.Context) (err error) {
	c := &careless{clients: l.clients, id: l.clients.Number()}
	if c.bystanders, err = l.admin.ensureRef(ctx,
		history.Topic{Name: bystanders, Partitions: 2, RetentionMs: (24 * time.Hour).Milliseconds()}); err != nil {
		return err
	}
	if c.rejected, err = l.admin.ensureRef(ctx, history.Topic{Name: rejected, Partitions: 1}); err != nil {
		return err
	}
	l.topics = append(l.topics, bystanders)
	l.over.Go(func() {
		brokers, err := l.clients.directs(l.brokers)
		defer closeAll(brokers)
		l.failed(err)
		for i := 0; err == nil && l.wait(mistakeEvery); i++ {
			c.make(l.working, brokers[rand.IntN(len(brokers))], &mistakes[i%len(mistakes)])
		}
	})
	return nil
}

func (c *careless) make(ctx context.Context, d *direct, m *mistake) {
	try := func(alone bool) error {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		return m.try(c, ctx, d, m, alone)
	}
	var err error
	for range hurtTimes {
		if err = try(false); err == nil || try(true) != nil {
			return
		}
	}
	d.violated(history.KafkaHurt, bystanders, 0, "%d times a valid request failed beside %s, and succeeded alone: %v",
		hurtTimes, m.name, err)
}

// made writes down a mistake, and the broker's answer to it.
func (c *careless) made(d *direct, begin int64, what history.Mistake, err error) {
	r := &history.Record{Client: c.id, Node: d.Node, Op: history.KafkaMistake, Logs: at(rejected, 0), Invoke: begin}
	if _, answered := errors.AsType[*kerr.Error](err); answered {
		r.Outcome = history.Refused
	}
	c.clients.done(r, &what, none{}, err)
}

// sendInvalid has an invalid batch and a valid one in one request, so that they are sure to share an object and its commit.
func (c *careless) sendInvalid(ctx context.Context, d *direct, m *mistake, alone bool) error {
	if alone {
		valid, _ := c.send(ctx, d, 0, LargeBytes, nil, nil)
		return valid
	}
	begin, b := c.clients.recorder.Now(), newBatch(kmsg.Record{Value: Ballast(LargeBytes)})
	m.spoil(b)
	valid, invalid := c.send(ctx, d, 0, LargeBytes, nil, b)
	c.made(d, begin, history.Mistake{What: m.name, Invalid: true}, invalid)
	return valid
}

// sendMisdated sends what brokers accept and correct: retention must go by the time of the record.
func (c *careless) sendMisdated(ctx context.Context, d *direct, m *mistake, alone bool) error {
	if !alone {
		begin := c.clients.recorder.Now()
		err, _ := c.send(ctx, d, 1, 0, m.spoil, nil)
		c.made(d, begin, history.Mistake{What: m.name}, err)
	}
	valid, _ := c.send(ctx, d, 0, 0, nil, nil)
	return valid
}

// send produces a record with so much ballast, and writes it down. change and beside may be nil.
func (c *careless) send(
	ctx context.Context, d *direct, partition int32, ballast int, change func(*kmsg.RecordBatch), beside *kmsg.RecordBatch,
) (err, besideErr error) {
	const writer = "bystander"
	sent := &history.Produce{Writer: writer, Number: c.next, Requests: 1}
	c.next++
	b := newBatch(kmsg.Record{Key: Ballast(ballast), Value: Value(writer, sent.Number)})
	if change != nil {
		change(b)
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, int32(askFor.Milliseconds())
	request.Topics = append(request.Topics, c.bystanders.produce(partition, b))
	if beside != nil {
		request.Topics = append(request.Topics, c.rejected.produce(0, beside))
	}
	begin := c.clients.recorder.Now()
	response, err := request.RequestWith(ctx, d)
	offset, besideErr := int64(-1), err
	if err == nil {
		offset, err = c.bystanders.produced(response)
		_, besideErr = c.rejected.produced(response)
	}
	c.clients.done(&history.Record{Client: c.id, Node: d.Node, Op: history.KafkaProduce, Logs: at(bystanders, partition), Invoke: begin},
		sent, &history.Produced{Offset: offset}, err)
	return err, besideErr
}

func (t topicRef) produce(partition int32, b *kmsg.RecordBatch) kmsg.ProduceRequestTopic {
	return kmsg.ProduceRequestTopic{
		Topic: t.name, TopicID: t.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encode(b)}},
	}
}

// produced is the result of the one batch that was sent to a topic.
func (t topicRef) produced(response *kmsg.ProduceResponse) (offset int64, err error) {
	for _, topic := range response.Topics {
		if (topic.Topic == t.name || topic.TopicID == t.id) && len(topic.Partitions) == 1 {
			return topic.Partitions[0].BaseOffset, kerr.ErrorForCode(topic.Partitions[0].ErrorCode)
		}
	}
	return -1, fmt.Errorf("no answer for topic %s", t.name)
}

// commitGarbage commits offsets of several groups at once, so that their coordinator puts them into one operation.
func (c *careless) commitGarbage(ctx context.Context, d *direct, m *mistake, alone bool) error {
	const groups, garbage = 4, "\xff\xfe"
	var valid, invalid errgroup.Group
	begin := c.clients.recorder.Now()
	for i := range groups {
		name := fmt.Sprint(d.Zone, i)
		if !alone {
			invalid.Go(func() error { return c.commit(ctx, d.client, "careless-"+name, garbage) })
			invalid.Go(func() error { // the library would not get beyond asking for the coordinator
				find := kmsg.NewPtrFindCoordinatorRequest()
				find.CoordinatorKey, find.CoordinatorKeys = garbage+name, []string{garbage + name}
				_, err := find.RequestWith(ctx, d)
				return cmp.Or(err, c.commit(ctx, d, garbage+name, ""))
			})
		}
		valid.Go(func() error { return c.commit(ctx, d.client, "bystander-"+name, "") })
	}
	if !alone {
		c.made(d, begin, history.Mistake{What: m.name}, invalid.Wait())
	}
	return valid.Wait()
}

func (c *careless) commit(ctx context.Context, to kmsg.Requestor, group, metadata string) error {
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset, p.Metadata = c.next, &metadata
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	request.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: bystanders, TopicID: c.bystanders.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}},
	}
	response, err := request.RequestWith(ctx, to)
	return errorOf(response, 0, err)
}

// fallSilent announces more than a broker has memory for, with default settings, and then produces a batch that is too
// large for the memory kept for small requests.
func (c *careless) fallSilent(ctx context.Context, d *direct, m *mistake, alone bool) error {
	const connections, announced, large = 3, 100 << 20, 70 << 10
	beginning := append(binary.BigEndian.AppendUint32(nil, announced), 0, byte(kmsg.Produce), 0, 7, 0, 0, 0, 1)
	begin := c.clients.recorder.Now()
	for i := 0; i < connections && !alone; i++ {
		conn, err := c.clients.dial(ctx, "tcp", d.Addr)
		if err != nil {
			return nil //nolint:nilerr // the broker is down, and no valid request has failed
		}
		defer conn.Close()
		_, _ = conn.Write(beginning) // the broker may close it
	}
	if !alone {
		c.made(d, begin, history.Mistake{What: m.name}, sleep.For(ctx, retryAfter)) // for the broker to read them
	}
	valid, _ := c.send(ctx, d, 0, large, nil, nil)
	return valid
}
