// franz-go takes the steps that every client here takes, in the same order.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4
	batch      = 100 // records written at a time
)

var (
	ctx     = context.Background()
	began   = time.Now()
	topic   = fmt.Sprintf("franz-go-%d", began.UnixNano())
	group   = "readers-of-" + topic
	seed    = kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	admin   = kadm.NewClient(client())
	written = 0 // record n goes to partition n%4, has offset n/4, and is n ms younger than began
)

func main() {
	switch args := os.Args[2:]; {
	case len(args) == 0:
		takeSteps()
	case len(args) == 1:
		readCompacted(args[0])
	case args[0] == "member":
		beMember(args[1:])
	case args[0] == "errors":
		stayInErrorState(args[1], args[2:])
	case args[0] == "steady":
		steady(args[1])
	case args[0] == "rounds":
		produceRounds(args[1:])
	case args[0] == "failover":
		serveFailover(args[1:])
	case args[0] == "prepare":
		prepareCompacted(args[1])
	case args[0] == "prepare-source":
		prepareSource(args[1])
	case args[1] == "lines":
		writeLines(args[0])
	default:
		follow(args[0], args[1], oauthOptions(args[2:])...)
	}
}

func takeSteps() {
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
	fmt.Printf("ok %s: %d records\n", version(), written)
}

func createTopic() {
	_, err := admin.CreateTopic(ctx, partitions, -1, nil, topic)
	must(err)
}

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

func produceWithEveryCodec() {
	for _, codec := range codecs {
		write(codec, batch)
	}
}

func groupLosesAndGainsAMember() {
	a, b := join(), join()
	until("two members share the partitions", func() bool { return a.holds.Load() == 2 && b.holds.Load() == 2 })
	until("all is read", allRead)
	b.leave()
	until("the one that stays has all partitions", func() bool { return a.holds.Load() == 4 })
	write(kgo.NoCompression(), batch)
	until("one member read all", allRead)
	c := join()
	until("the new one has its share", func() bool { return a.holds.Load() == 2 && c.holds.Load() == 2 })
	write(kgo.NoCompression(), batch)
	until("both read all", allRead)
	a.leave()
	c.leave()
}

func seekByTime() {
	asked := began.Add(198 * time.Millisecond).UnixMilli()
	first := readOne(1, kgo.NewOffset().AfterMilli(asked))
	check(number(first) == 201, "partition 1 from 198 ms on begins with record %d, not 201", number(first))
}

func commitAndComeBack() {
	for range 2 {
		from := written
		write(kgo.NoCompression(), 20)
		c := client(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
		for left := 20; left > 0; {
			f := c.PollFetches(ctx)
			must(f.Err())
			f.EachRecord(func(r *kgo.Record) {
				check(number(r) >= from, "record %d came again", number(r))
				left--
			})
		}
		must(c.CommitUncommittedOffsets(ctx))
		must(c.LeaveGroupContext(ctx))
		c.Close()
	}
}

func deleteRecords() {
	to := kadm.Offsets{}
	to.AddOffset(topic, 0, 50, -1)
	_, err := admin.DeleteRecords(ctx, to)
	must(err)
	first := readOne(0, kgo.NewOffset().AtStart())
	check(first.Offset == 50, "partition 0 begins at %d, not 50", first.Offset)
}

func deleteTopic() {
	_, err := admin.DeleteGroup(ctx, group)
	must(err)
	_, err = admin.DeleteTopics(ctx, topic, ledger)
	must(err)
	until("the topic is gone", func() bool {
		topics, err := admin.ListTopics(ctx)
		must(err)
		return !topics.Has(topic)
	})
}

// write sends records, idempotently as this client does by default, and checks where they went.
func write(codec kgo.CompressionCodec, n int) {
	c := client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer c.Close()
	var records []*kgo.Record
	for i := written; i < written+n; i++ {
		records = append(records, &kgo.Record{
			Partition: int32(i % partitions), Key: fmt.Append(nil, i), Value: fmt.Append(nil, "value ", i),
			Headers:   []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, i)}},
			Timestamp: began.Add(time.Duration(i) * time.Millisecond),
		})
	}
	must(c.ProduceSync(ctx, records...).FirstErr())
	for i, r := range records {
		check(r.Offset == int64((written+i)/partitions), "record %d has offset %d", written+i, r.Offset)
	}
	written += n
}

// readOne reads the first record of a partition from an offset on.
func readOne(partition int32, from kgo.Offset) *kgo.Record {
	c := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: from}}))
	defer c.Close()
	f := c.PollRecords(ctx, 1)
	must(f.Err())
	return f.Records()[0]
}

// member reads and commits until it is told to leave.
type member struct {
	client *kgo.Client
	holds  atomic.Int32
	stop   context.CancelFunc
	left   chan struct{}
}

var seen sync.Map // numbers of the records that members read

func join() *member {
	m := &member{left: make(chan struct{})}
	holds := func(by int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, p map[string][]int32) { m.holds.Add(by * int32(len(p[topic]))) }
	}
	m.client = client(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(300*time.Millisecond),
		kgo.OnPartitionsAssigned(holds(1)), kgo.OnPartitionsRevoked(holds(-1)), kgo.OnPartitionsLost(holds(-1)))
	more, stop := context.WithCancel(ctx)
	m.stop = stop
	go m.read(more)
	return m
}

func (m *member) read(more context.Context) {
	defer close(m.left)
	for more.Err() == nil {
		f := m.client.PollFetches(more)
		if more.Err() == nil {
			must(f.Err())
		}
		f.EachRecord(func(r *kgo.Record) { seen.Store(number(r), true) })
		must(m.client.CommitRecords(ctx, f.Records()...))
		m.client.AllowRebalance()
	}
}

func (m *member) leave() {
	m.stop()
	<-m.left
	must(m.client.LeaveGroupContext(ctx))
	m.client.CloseAllowingRebalance()
}

func allRead() bool {
	for i := range written {
		if _, ok := seen.Load(i); !ok {
			return false
		}
	}
	return true
}

// number is what a record says in its key, its value and its header alike.
func number(r *kgo.Record) int {
	n := int(r.Offset)*partitions + int(r.Partition)
	check(string(r.Key) == fmt.Sprint(n) && string(r.Value) == fmt.Sprint("value ", n) && len(r.Headers) == 1 &&
		string(r.Headers[0].Value) == fmt.Sprint(n), "record %d of partition %d is %q: %q", r.Offset, r.Partition, r.Key, r.Value)
	return n
}

func client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, seed)...)
	must(err)
	return c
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
		if m.Path == "github.com/twmb/franz-go" {
			return m.Version
		}
	}
	return "?"
}
