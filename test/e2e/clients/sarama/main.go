// sarama takes the steps that every client here takes, in the same order.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

const (
	partitions = 4
	batch      = 100 // records written at a time
)

var (
	began   = time.Now()
	topic   = fmt.Sprintf("sarama-%d", began.UnixNano())
	group   = "readers-of-" + topic
	written = 0 // record n goes to partition n%4, has offset n/4, and is n ms younger than began
)

func main() {
	if len(os.Args) == 4 && os.Args[2] == "steady" {
		steady(os.Args[3])
	}
	if len(os.Args) > 4 && os.Args[2] == "rounds" {
		produceRounds(os.Args[3:])
	}
	if len(os.Args) == 5 && os.Args[2] == "failover" {
		serveFailover(os.Args[3:])
		return
	}
	if len(os.Args) == 3 {
		readCompacted(os.Args[2])
		return
	}
	for _, s := range []struct {
		name string
		take func()
	}{
		{"create topic", createTopic},
		{"produce with every codec", produceWithEveryCodec},
		{"group loses and gains a member", groupLosesAndGainsAMember},
		{"seek by time", seekByTime},
		{"commit and come back", commitAndComeBack},
		{"commit and abort transactions", commitAndAbort},
		{"transaction times out", timeOut},
		{"producer is fenced", fence},
		{"delete records", deleteRecords},
		{"delete topic", deleteTopic},
	} {
		step = s.name
		s.take()
	}
	fmt.Printf("ok %s: %d records; idempotence has to be asked for\n", version(), written)
}

func createTopic() {
	must(admin().CreateTopic(topic, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: -1}, false))
}

func produceWithEveryCodec() {
	for _, codec := range []sarama.CompressionCodec{
		sarama.CompressionNone, sarama.CompressionGZIP, sarama.CompressionSnappy, sarama.CompressionLZ4, sarama.CompressionZSTD,
	} {
		write(codec, batch)
	}
}

func groupLosesAndGainsAMember() {
	a, b := join(), join()
	until("two members share the partitions", func() bool { return a.holds.Load() == 2 && b.holds.Load() == 2 })
	until("all is read", allRead)
	b.leave()
	until("the one that stays has all partitions", func() bool { return a.holds.Load() == 4 })
	write(sarama.CompressionNone, batch)
	until("one member read all", allRead)
	c := join()
	until("the new one has its share", func() bool { return a.holds.Load() == 2 && c.holds.Load() == 2 })
	write(sarama.CompressionNone, batch)
	until("both read all", allRead)
	a.leave()
	c.leave()
}

func seekByTime() {
	offset := offsetAt(1, began.Add(198*time.Millisecond).UnixMilli())
	first := readOne(1, offset)
	check(number(first) == 201, "partition 1 from 198 ms on begins with record %d, not 201", number(first))
}

func commitAndComeBack() {
	for range 2 {
		from := written
		write(sarama.CompressionNone, 20)
		seen.Clear()
		m := join()
		until("20 more are read", func() bool { return count() >= 20 })
		m.leave()
		seen.Range(func(n, _ any) bool {
			check(n.(int) >= from, "record %d came again", n)
			return true
		})
	}
}

func deleteRecords() {
	must(admin().DeleteRecords(topic, map[int32]int64{0: 50}))
	first := readOne(0, offsetAt(0, sarama.OffsetOldest))
	check(first.Offset == 50, "partition 0 begins at %d, not 50", first.Offset)
}

func deleteTopic() {
	must(admin().DeleteConsumerGroup(group))
	must(admin().DeleteTopic(ledger))
	must(admin().DeleteTopic(topic))
	until("the topic is gone", func() bool {
		topics, err := admin().ListTopics()
		must(err)
		_, there := topics[topic]
		return !there
	})
}

// write sends records idempotently, and checks where they went.
func write(codec sarama.CompressionCodec, n int) {
	c := config()
	c.Producer.Idempotent, c.Net.MaxOpenRequests = true, 1
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Compression = codec
	c.Producer.Partitioner = sarama.NewManualPartitioner
	producer, err := sarama.NewSyncProducer(os.Args[1:2], c)
	must(err)
	var records []*sarama.ProducerMessage
	for i := written; i < written+n; i++ {
		records = append(records, &sarama.ProducerMessage{
			Topic: topic, Partition: int32(i % partitions), Key: sarama.StringEncoder(fmt.Sprint(i)), Value: sarama.StringEncoder(fmt.Sprint("value ", i)),
			Headers:   []sarama.RecordHeader{{Key: []byte("number"), Value: fmt.Append(nil, i)}},
			Timestamp: began.Add(time.Duration(i) * time.Millisecond),
		})
	}
	must(producer.SendMessages(records))
	must(producer.Close())
	for i, r := range records {
		check(r.Offset == int64((written+i)/partitions), "record %d has offset %d", written+i, r.Offset)
	}
	written += n
}

func offsetAt(partition int32, time int64) int64 {
	client, err := sarama.NewClient(os.Args[1:2], config())
	must(err)
	offset, err := client.GetOffset(topic, partition, time)
	must(err)
	must(client.Close())
	return offset
}

// readOne reads the record of a partition at an offset.
func readOne(partition int32, offset int64) *sarama.ConsumerMessage {
	consumer, err := sarama.NewConsumer(os.Args[1:2], config())
	must(err)
	reader, err := consumer.ConsumePartition(topic, partition, offset)
	must(err)
	record := <-reader.Messages()
	must(reader.Close())
	must(consumer.Close())
	return record
}

// member reads and commits until it is told to leave.
type member struct {
	group sarama.ConsumerGroup
	holds atomic.Int32
	left  chan struct{}
}

var seen sync.Map // numbers of the records that members read

func join() *member {
	c := config()
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	// A commit of one's own waits until the fetch before it on the same connection is answered.
	c.Consumer.Offsets.AutoCommit.Interval = 100 * time.Millisecond
	c.Consumer.Group.Heartbeat.Interval = 300 * time.Millisecond
	g, err := sarama.NewConsumerGroup(os.Args[1:2], group, c)
	must(err)
	m := &member{group: g, left: make(chan struct{})}
	go m.read()
	return m
}

func (m *member) read() {
	defer close(m.left)
	for {
		err := m.group.Consume(context.Background(), []string{topic}, m)
		if errors.Is(err, sarama.ErrClosedConsumerGroup) {
			return
		}
		must(err)
	}
}

func (m *member) Setup(s sarama.ConsumerGroupSession) error {
	m.holds.Store(int32(len(s.Claims()[topic])))
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error {
	m.holds.Store(0)
	return nil
}

func (m *member) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		s.MarkMessage(r, "")
		seen.Store(number(r), true)
	}
	return nil
}

func (m *member) leave() {
	must(m.group.Close())
	<-m.left
}

func allRead() bool {
	for i := range written {
		if _, ok := seen.Load(i); !ok {
			return false
		}
	}
	return true
}

func count() int {
	n := 0
	seen.Range(func(any, any) bool { n++; return true })
	return n
}

// number is what a record says in its key, its value and its header alike.
func number(r *sarama.ConsumerMessage) int {
	n := int(r.Offset)*partitions + int(r.Partition)
	check(string(r.Key) == fmt.Sprint(n) && string(r.Value) == fmt.Sprint("value ", n) && len(r.Headers) == 1 &&
		string(r.Headers[0].Value) == fmt.Sprint(n), "record %d of partition %d is %q: %q", r.Offset, r.Partition, r.Key, r.Value)
	return n
}

func config() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	return c
}

// admin connects anew for each call: a ClusterAdmin does not retry when a broker has left since its last one.
func admin() sarama.ClusterAdmin {
	a, err := sarama.NewClusterAdmin(os.Args[1:2], config())
	must(err)
	return a
}

func until(what string, holds func() bool) {
	for end := time.Now().Add(30 * time.Second); !holds(); time.Sleep(20 * time.Millisecond) {
		check(time.Now().Before(end), "not after 30 s: %s", what)
	}
}

var step string

func must(err error) {
	if err != nil {
		check(false, "%v", err)
	}
}

func check(right bool, what string, values ...any) {
	if !right {
		fmt.Printf("FAILED: %s: %s\n", step, fmt.Sprintf(what, values...))
		os.Exit(1)
	}
}

func version() string {
	info, _ := debug.ReadBuildInfo()
	for _, m := range info.Deps {
		if m.Path == "github.com/IBM/sarama" {
			return m.Version
		}
	}
	return "?"
}
