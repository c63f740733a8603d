package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// A keyed record has 100 bytes, and a batch of them just under 1 MB. They are encoded here, since a producer would take
// more processor time for so many records than the brokers do.
const (
	keyBytes, keyedValueBytes = 8, 92
	keyedBytes                = keyBytes + keyedValueBytes
	keyedPerBatch             = 8000
)

// keyedBatch encodes so many records with the keys that next returns. Half of each value is random.
func keyedBatch(records int, codec kgo.CompressionCodec, next func() uint64) ([]byte, error) {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{Magic: 2, NumRecords: int32(records), LastOffsetDelta: int32(records - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, Records: make([]byte, 0, records*(keyedBytes+12))}
	r := kmsg.Record{Key: make([]byte, keyBytes), Value: make([]byte, keyedValueBytes)}
	var body []byte
	for r.OffsetDelta = range int32(records) {
		binary.BigEndian.PutUint64(r.Key, next())
		for at := 0; at < keyedValueBytes/2; at += 8 {
			binary.LittleEndian.PutUint64(r.Value[at:], rand.Uint64())
		}
		body = r.AppendTo(body[:0])[1:] // without its length of 0
		b.Records = append(binary.AppendVarint(b.Records, int64(len(body))), body...)
	}
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		return nil, err
	}
	if compressor != nil {
		var used kgo.CompressionCodecType
		b.Records, used = compressor.Compress(new(bytes.Buffer), b.Records)
		b.Attributes = int16(used)
	}
	return encodeBatch(&b), nil
}

// encodeBatch fills in the length and the checksum.
func encodeBatch(b *kmsg.RecordBatch) []byte {
	const lengthAt, checksumAt = 8, 17
	out := b.AppendTo(make([]byte, 0, len(b.Records)+64))
	binary.BigEndian.PutUint32(out[lengthAt:], uint32(len(out)-lengthAt-4))
	binary.BigEndian.PutUint32(out[checksumAt:], crc32.Checksum(out[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

// sendBatches produces so many batches to the partitions in turn, with acks=all and many requests in flight.
func (p *peer) sendBatches(ctx context.Context, topic string, batches int, batch func(n int) ([]byte, error)) error {
	const connections, inFlight = 24, 4
	var next atomic.Int64
	senders, ctx := errgroup.WithContext(ctx)
	for range min(connections, batches) {
		c, err := p.client(anyZone, kgo.ProduceRequestTimeout(time.Minute))
		if err != nil {
			return err
		}
		defer c.Close()
		topics, err := kadm.NewClient(c).ListTopics(ctx, topic)
		if err != nil {
			return errors.Join(senders.Wait(), err)
		}
		for range inFlight {
			senders.Go(func() error {
				for n := int(next.Add(1) - 1); n < batches; n = int(next.Add(1) - 1) {
					records, err := batch(n)
					if err == nil {
						err = produceBatch(ctx, c, topics[topic], int32(n%len(topics[topic].Partitions)), records)
					}
					if err != nil {
						return fmt.Errorf("producing to %s: %w", p.name, err)
					}
				}
				return nil
			})
		}
	}
	return senders.Wait()
}

func produceBatch(ctx context.Context, c *kgo.Client, topic kadm.TopicDetail, partition int32, records []byte) error {
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 60_000
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}}}
	for {
		response, err := request.RequestWith(ctx, c.Broker(int(topic.Partitions[partition].Leader)))
		if err != nil {
			return err
		}
		// Apache Kafka names a leader before that has created the partition.
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		if !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.UnknownTopicOrPartition) || sleep.For(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// fillKeyed writes so many records, a multiple of keyedPerBatch: each key once, and then keys drawn at random.
func (p *peer) fillKeyed(ctx context.Context, topic string, records, keys int) error {
	return p.sendBatches(ctx, topic, records/keyedPerBatch, func(batch int) ([]byte, error) {
		n := batch*keyedPerBatch - 1
		return keyedBatch(keyedPerBatch, kgo.NoCompression(), func() uint64 {
			if n++; n < keys {
				return uint64(n)
			}
			return rand.Uint64N(uint64(keys))
		})
	})
}

// readKeyed reads a compacted topic from its start, which must have each key once, and a last record with one key more.
func (p *peer) readKeyed(ctx context.Context, topic string, keys int) error {
	c, err := p.client(anyZone, kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer c.Close()
	seen, count := make([]bool, keys+1), 0
	for err == nil && !seen[keys] {
		fetches := c.PollFetches(ctx)
		err = fetches.Err()
		fetches.EachRecord(func(r *kgo.Record) {
			if key := binary.BigEndian.Uint64(r.Key); key > uint64(keys) || seen[key] || len(r.Value) != keyedValueBytes {
				err = fmt.Errorf("%s, offset %d: key %d is unknown or was there before", p.name, r.Offset, key)
			} else {
				seen[key], count = true, count+1
			}
		})
	}
	if err == nil && count != keys+1 {
		err = fmt.Errorf("%s has %d keys, but %d were written", p.name, count, keys+1)
	}
	return err
}
