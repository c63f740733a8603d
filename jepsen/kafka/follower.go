package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/history"
)

// Following is what a follower reads, and where.
type Following struct {
	Name       string
	Topics     []string
	Partitions int32 // of each topic
	Zones      []string
	Stays      time.Duration // in one zone
}

// Follower reads topics from their start until Stop, outside of any group. It goes on from one zone's
// brokers to the next one's, with its position alone: there is nothing to fall back on.
type Follower struct {
	Following
	clients *Clients
	id      int
	working context.Context
	end     context.CancelFunc
	over    sync.WaitGroup

	mu   sync.Mutex
	next map[string]map[int32]int64 // offsets behind what it was given
}

// Follow starts a follower.
func (c *Clients) Follow(what Following) *Follower {
	f := &Follower{Following: what, clients: c, id: c.Number(), next: map[string]map[int32]int64{}}
	for _, topic := range what.Topics {
		f.next[topic] = map[int32]int64{}
	}
	f.working, f.end = context.WithCancel(context.Background())
	f.over.Go(f.run)
	return f
}

func (f *Follower) run() {
	for i := 0; f.working.Err() == nil; i++ {
		if err := f.visit(f.Zones[i%len(f.Zones)]); err != nil && f.working.Err() == nil {
			f.clients.Failed(f.Name, err.Error())
			return
		}
	}
}

// visit reads at the brokers of a zone.
func (f *Follower) visit(zone string) error {
	ctx, cancel := context.WithTimeout(f.working, f.Stays)
	defer cancel()
	client, err := kgo.NewClient(append(append([]kgo.Opt{}, f.clients.options...),
		kgo.ClientID("diskless_az="+zone), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for topic := range f.next {
		for p := range f.Partitions {
			from(client, topic, p, f.Next(topic, p))
		}
	}
	for ctx.Err() == nil {
		begin := f.clients.recorder.Now()
		fetches := client.PollFetches(ctx)
		f.polled(begin, fetches)
		for _, e := range fetches.Errors() {
			if ctx.Err() != nil {
				break
			}
			if !errors.Is(e.Err, kerr.OffsetOutOfRange) {
				return fmt.Errorf("%s/%d from broker %s: %w", e.Topic, e.Partition, zone, e.Err)
			}
			if err := f.skipDeleted(ctx, client, e.Topic, e.Partition); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
	return nil
}

func from(client *kgo.Client, topic string, partition int32, offset int64) {
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(offset)}})
}

func (f *Follower) polled(begin int64, fetches kgo.Fetches) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		next, ok := f.next[p.Topic]
		if !ok { // a poll whose context has ended says so as a partition without a topic
			return
		}
		next[p.Partition] = f.clients.polled(f.id, begin, p, history.Poll{From: next[p.Partition]})
	})
}

// skipDeleted goes on at the start of a log that begins behind the position: any other position is in
// range.
func (f *Follower) skipDeleted(ctx context.Context, client *kgo.Client, topic string, partition int32) error {
	starts, err := offsets(ctx, topic, kadm.NewClient(client).ListStartOffsets)
	if err != nil {
		return err
	}
	next := f.Next(topic, partition)
	if starts[partition] <= next {
		return fmt.Errorf("%s/%d: offset %d is said to be out of range, and the log begins at %d",
			topic, partition, next, starts[partition])
	}
	client.RemoveConsumePartitions(map[string][]int32{topic: {partition}})
	from(client, topic, partition, starts[partition])
	return nil
}

// Next is the offset that the follower reads next.
func (f *Follower) Next(topic string, partition int32) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next[topic][partition]
}

// Stop ends the follower.
func (f *Follower) Stop() {
	f.end()
	f.over.Wait()
}
