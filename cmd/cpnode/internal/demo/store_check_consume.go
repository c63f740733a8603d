package demo

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	readPoll       = 20 * time.Millisecond
	compactionPoll = 500 * time.Millisecond
)

// reading is a consumer in each zone. They divide a topic's partitions as a group would, and read them from the start.
type reading struct {
	topic   *checkTopic
	ctx     context.Context // ends with the first error
	fail    context.CancelCauseFunc
	running sync.WaitGroup

	mu    sync.Mutex
	found ledger
	next  map[int32]int64 // offset, by partition
}

func (t *checkTopic) startReading(ctx context.Context) (*reading, error) {
	r := &reading{topic: t, found: ledger{}, next: map[int32]int64{}}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	for zone := range checkZones {
		offsets := map[int32]kgo.Offset{}
		for p := int32(zone); p < t.partitions; p += int32(len(checkZones)) {
			offsets[p] = kgo.NewOffset().AtStart()
		}
		c, err := t.client(zone, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.name: offsets}),
			kgo.FetchMaxWait(500*time.Millisecond))
		if err != nil {
			r.stop()
			return nil, err
		}
		r.running.Go(func() {
			defer c.Close()
			r.fail(r.consume(c))
		})
	}
	return r, nil
}

func (r *reading) stop() {
	r.fail(nil)
	r.running.Wait()
}

func (r *reading) consume(c *kgo.Client) error {
	for {
		fetches := c.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for record := range fetches.RecordsAll() {
			if err := r.add(record); err != nil {
				return fmt.Errorf("topic %s, partition %d, offset %d: %w", record.Topic, record.Partition, record.Offset, err)
			}
		}
	}
}

// add verifies a record's content and order.
func (r *reading) add(record *kgo.Record) error {
	if len(record.Value) != checkRecordBytes {
		return fmt.Errorf("the record has %d bytes, not %d", len(record.Value), checkRecordBytes)
	}
	number := binary.BigEndian.Uint64(record.Value)
	if want := r.topic.record(number); !bytes.Equal(record.Key, want.Key) || !bytes.Equal(record.Value, want.Value) {
		return errors.New("the record's bytes differ from the bytes that were produced")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if record.Offset < r.next[record.Partition] {
		return errors.New("the record was delivered twice, or out of order")
	}
	r.found[position{record.Partition, record.Offset}], r.next[record.Partition] = number, record.Offset+1
	return nil
}

// finish stops the consumers once they have reached the last positions of want. It waits as long as they make progress.
func (r *reading) finish(ctx context.Context, want ledger) error {
	defer r.stop()
	ends := map[int32]int64{}
	for at := range want {
		ends[at.partition] = max(ends[at.partition], at.offset+1)
	}
	seen, progressed := 0, time.Now()
	for {
		count, done := r.progress(ends)
		switch {
		case r.ctx.Err() != nil:
			return context.Cause(r.ctx)
		case done:
			return nil
		case count > seen:
			seen, progressed = count, time.Now()
		case time.Since(progressed) > localcluster.Patience:
			return fmt.Errorf("topic %s: after %d of %d records, none has arrived for %s",
				r.topic.name, count, len(want), localcluster.Patience)
		}
		sleep.For(ctx, readPoll)
	}
}

func (r *reading) progress(ends map[int32]int64) (count int, done bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for partition, end := range ends {
		if r.next[partition] < end {
			return len(r.found), false
		}
	}
	return len(r.found), true
}

// verify reads to the end, and fails unless it has found exactly the records of want.
func (r *reading) verify(ctx context.Context, want ledger) error {
	if err := r.finish(ctx, want); err != nil {
		return err
	}
	if err := r.contains(want); err != nil {
		return err
	}
	if len(r.found) > len(want) {
		return fmt.Errorf("topic %s has %d records, but should have %d", r.topic.name, len(r.found), len(want))
	}
	return nil
}

func (r *reading) contains(want ledger) error {
	for at, number := range want {
		if found, exists := r.found[at]; !exists || found != number {
			return fmt.Errorf("topic %s, partition %d, offset %d: the acknowledged record is missing",
				r.topic.name, at.partition, at.offset)
		}
	}
	return nil
}

// verify is reading.verify with new consumers.
func (t *checkTopic) verify(ctx context.Context, want ledger) error {
	r, err := t.startReading(ctx)
	if err != nil {
		return err
	}
	return r.verify(ctx, want)
}

// awaitCompaction reads the topic until only the last version of each key is left. Those must be there all the time.
func (t *checkTopic) awaitCompaction(ctx context.Context) error {
	want := t.lastVersions()
	return localcluster.Eventually(ctx, "the compaction of topic "+t.name, func() (bool, error) {
		sleep.For(ctx, compactionPoll)
		r, err := t.startReading(ctx)
		if err != nil {
			return false, err
		}
		if err := r.finish(ctx, want); err != nil {
			return false, err
		}
		return len(r.found) == len(want), r.contains(want)
	})
}
