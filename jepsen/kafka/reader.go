package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/test/framework/must"
)

// ReadAll writes down all that one broker gives of a topic, when nobody writes any more. Whichever
// broker leads a partition, this one is asked: each serves them all.
func (c *Clients) ReadAll(ctx context.Context, node, addr, topic string) error {
	if err := must.Try(func() { c.readAll(ctx, node, addr, topic) }); err != nil {
		return fmt.Errorf("reading %s from broker %s: %w", topic, node, err)
	}
	return nil
}

func (c *Clients) readAll(ctx context.Context, node, addr, topic string) {
	only := kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return c.dial(ctx, network, addr)
	})
	client, id, err := c.client(only, kgo.KeepRetryableFetchErrors())
	must.Do(err)
	defer client.Close()
	begin, admin := c.recorder.Now(), kadm.NewClient(client)
	starts := must.Get(awaitOffsets(ctx, topic, admin.ListStartOffsets))
	ends := must.Get(awaitOffsets(ctx, topic, admin.ListEndOffsets))
	read := readTo(ctx, client, topic, starts, ends)
	// What retention removed meanwhile is no part of it.
	starts = must.Get(awaitOffsets(ctx, topic, admin.ListStartOffsets))
	for p, start := range starts {
		answer := &history.Polled{LogStart: start, Records: []history.KafkaRecord{}}
		for _, r := range read[p] {
			if r.Offset >= start {
				answer.Records = append(answer.Records, r)
			}
		}
		c.done(&history.Record{Client: id, Node: node, Op: history.KafkaReadAll, Logs: at(topic, p), Invoke: begin, Final: true},
			none{}, answer, nil)
	}
}

// awaitOffsets outlasts an election, which a busy machine causes without any fault.
func awaitOffsets(
	ctx context.Context, topic string, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (all map[int32]int64, err error) {
	err = insist(ctx, "the offsets of "+topic, nil, func(ctx context.Context) (err error) {
		all, err = offsets(ctx, topic, list)
		return err
	})
	return all, err
}

// maxStorageErrors are excused in one topic: an object may be merged and deleted between a look-up and its GET.
const maxStorageErrors = 10

// readTo reads each partition from its start to its end, or to where retention has removed all.
func readTo(ctx context.Context, client *kgo.Client, topic string, starts, ends map[int32]int64) map[int32][]history.KafkaRecord {
	from, read := map[int32]kgo.Offset{}, map[int32][]history.KafkaRecord{}
	next := maps.Clone(starts)
	for p := range ends {
		from[p] = kgo.NewOffset().At(starts[p])
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: from})
	for storageErrors := 0; ; {
		must.Do(ctx.Err())
		left := 0
		for p, end := range ends {
			if next[p] < end {
				left++
			}
		}
		if left == 0 {
			return read
		}
		polling, cancel := context.WithTimeout(ctx, pollFor)
		fetches := client.PollFetches(polling)
		cancel()
		fetches.EachError(func(_ string, p int32, err error) {
			if errors.Is(err, kerr.KafkaStorageError) {
				storageErrors++
				must.Hold(storageErrors <= maxStorageErrors, "partition %d cannot be read from offset %d on: %w", p, next[p], err)
			}
		})
		fetches.EachRecord(func(r *kgo.Record) {
			read[r.Partition] = append(read[r.Partition], recordOf(r))
			next[r.Partition] = r.Offset + 1
		})
		if fetches.NumRecords() > 0 {
			continue
		}
		starts, err := awaitOffsets(ctx, topic, kadm.NewClient(client).ListStartOffsets)
		must.Hold(err == nil, "%d partitions are not read to their end: %w", left, err)
		for p, start := range starts {
			next[p] = max(next[p], start)
		}
	}
}
