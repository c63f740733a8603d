package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consumer reads a stream from its beginning, in the background, and verifies it.
type consumer struct {
	stream     *stream
	partitions []int32 // that it reads, in order
	close      func()
	progress   chan struct{} // has a token after a poll

	mu       sync.Mutex
	received int64
	ages     latencies     // from sending to arrival, since the last takeAges
	last     time.Duration // when the latest records came; 0 after takeAges
	pause    time.Duration // the longest time between two of those
	err      error
}

// consume reads all partitions, and those of other topics, which must stay empty.
func (s *stream) consume(ctx context.Context, zone string, others ...string) (*consumer, error) {
	return s.startConsumer(ctx, zone, firstPartitions(s.partitions), kgo.ConsumeTopics(append(others, s.topic)...))
}

// consumeSome reads only the first partitions.
func (s *stream) consumeSome(ctx context.Context, zone string, partitions int) (*consumer, error) {
	return s.consumeOnly(ctx, zone, firstPartitions(partitions))
}

func firstPartitions(n int) (all []int32) {
	for partition := range int32(n) {
		all = append(all, partition)
	}
	return all
}

func (s *stream) consumeOnly(ctx context.Context, zone string, partitions []int32) (*consumer, error) {
	offsets := map[int32]kgo.Offset{}
	for _, partition := range partitions {
		offsets[partition] = kgo.NewOffset().AtStart()
	}
	return s.startConsumer(ctx, zone, partitions, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: offsets}))
}

func (s *stream) startConsumer(ctx context.Context, zone string, partitions []int32, assignment ...kgo.Opt) (*consumer, error) {
	client, err := s.peer.client(zone, assignment...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	c := &consumer{stream: s, partitions: partitions, progress: make(chan struct{}, 1), close: func() {
		cancel()
		polling.Wait()
		client.Close()
	}}
	polling.Go(func() { c.poll(ctx, client) })
	s.peer.onClose(c.close)
	return c, nil
}

func (c *consumer) poll(ctx context.Context, client *kgo.Client) {
	v := newVerifier(c.stream.partitions, len(c.stream.producers))
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		arrived := now()
		c.mu.Lock()
		if c.last > 0 {
			c.pause = max(c.pause, arrived-c.last)
		}
		c.last, c.err = arrived, cmp.Or(c.err, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			s, err := v.check(r)
			if c.received, c.ages = c.received+1, append(c.ages, arrived-s.sent); c.err == nil {
				c.err = err
			}
		})
		c.mu.Unlock()
		select {
		case c.progress <- struct{}{}:
		default:
		}
	}
}

// missing counts the records sent to its partitions that it has not received.
func (c *consumer) missing() (int64, error) {
	sent, all := c.stream.sent, int64(c.stream.partitions)
	inLastRound, _ := slices.BinarySearch(c.partitions, int32(sent%all))
	expected := sent/all*int64(len(c.partitions)) + int64(inLastRound)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return 0, fmt.Errorf("consuming: %w", c.err)
	case c.received > expected:
		return 0, fmt.Errorf("consumed %d records, but %d were sent", c.received, expected)
	}
	return expected - c.received, nil
}

// await waits until all that was sent has arrived, and returns how many records have not by the
// deadline. Being slow is no error.
func (c *consumer) await(ctx context.Context, deadline time.Time) (missing int64, err error) {
	late := time.NewTimer(time.Until(deadline))
	defer late.Stop()
	for {
		if missing, err = c.missing(); missing == 0 {
			return 0, err
		}
		select {
		case <-c.progress:
		case <-late.C:
			return c.missing()
		case <-ctx.Done():
			return missing, ctx.Err()
		}
	}
}

// awaitAll is await for works in which a record that is a minute late counts as lost.
func (c *consumer) awaitAll(ctx context.Context) error {
	missing, err := c.await(ctx, time.Now().Add(time.Minute))
	if err == nil && missing > 0 {
		err = fmt.Errorf("%d records did not arrive within a minute", missing)
	}
	return err
}

// verify reads and verifies the first partitions of the stream.
func (s *stream) verify(ctx context.Context, zone string, partitions int) error {
	c, err := s.consumeSome(ctx, zone, partitions)
	if err != nil {
		return err
	}
	defer c.close()
	return c.awaitAll(ctx)
}

func (c *consumer) takeAges() (ages latencies) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ages, c.ages, c.last = c.ages, nil, 0
	return ages
}

func (c *consumer) longestPause() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pause
}
