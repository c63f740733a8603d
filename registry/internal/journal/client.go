package journal

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/store"
)

// client sends Kafka requests to the broker of this process. kgo.Client cannot be told a producer's id and epoch.
type client struct{ dial func() (net.Conn, error) }

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("cpnode-schema-registry"))

// flexibleHeaderBytes are the correlation id, and an empty list of tags.
const flexibleHeaderBytes = 5

// call takes requests of flexible versions. Each has a connection of its own, which costs no socket.
func (c client) call(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	conn, err := c.dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	frame, err := exchange(conn, formatter.AppendRequest(nil, request, 0))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("the broker has closed the connection: %w", err))
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(frame[flexibleHeaderBytes:])
}

func exchange(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(conn, frame)
	return frame, err
}

func brokerError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil {
		return fmt.Errorf("%w: %s", err, *message)
	}
	return err
}

const cleanupPolicy, compact = "cleanup.policy", "compact"

// createTopic also succeeds if the topic exists.
func (c client) createTopic(ctx context.Context) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version = 7
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: Topic, NumPartitions: 1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: cleanupPolicy, Value: new(compact)},
			{Name: "max.message.bytes", Value: new("16777216")}, // the largest schema, escaped as a JSON string
			{Name: "diskless.latency", Value: new("low")},
		},
	}}
	response, err := c.call(ctx, request)
	if err != nil {
		return err
	}
	result := response.(*kmsg.CreateTopicsResponse).Topics[0]
	if err := brokerError(result.ErrorCode, result.ErrorMessage); !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return nil
}

const (
	fetchBytes = 8 << 20
	// Once the records of a response take heldBytes of memory, no further batch is read; at maxHeldBytes, no further record.
	heldBytes, maxHeldBytes = 32 << 20, 128 << 20
	// fetchWaitMillis is for a broker whose state is behind the leader's.
	fetchWaitMillis = 500
)

// fetch returns records from an offset on, and the offset to continue at.
func (c client) fetch(ctx context.Context, topic store.TopicID, offset int64) ([]recordbatch.Entry, int64, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 13, 1, fetchBytes, fetchWaitMillis
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := c.call(ctx, request)
	if err != nil {
		return nil, 0, err
	}
	result := response.(*kmsg.FetchResponse)
	if len(result.Topics) == 0 || len(result.Topics[0].Partitions) == 0 {
		return nil, offset, kerr.ErrorForCode(result.ErrorCode)
	}
	found := &result.Topics[0].Partitions[0]
	entries, next, err := entriesOf(found.RecordBatches, offset)
	return entries, next, cmp.Or(kerr.ErrorForCode(found.ErrorCode), err)
}

// entriesOf copies the records of a response from an offset on, and returns the offset to continue at. It ends within a batch only if
// that is larger than any of a registry, because the records of one change are applied together.
func entriesOf(batches []byte, offset int64) (entries []recordbatch.Entry, next int64, _ error) {
	var walker recordbatch.Walker
	var held int64
	next = offset
	for b, rest, ok := recordbatch.Cut(batches); ok && held < heldBytes; b, rest, ok = recordbatch.Cut(rest) {
		if !b.Intact() {
			return nil, offset, fmt.Errorf("the record batch at offset %d has a wrong checksum", b.BaseOffset())
		}
		err := walker.Each(b, next, func(e *recordbatch.Entry) bool {
			if !b.IsControl() {
				entries = append(entries, e.Clone())
			}
			held += e.Size()
			next = e.Offset + 1
			return held < maxHeldBytes
		})
		if err != nil {
			return nil, offset, fmt.Errorf("the record batch at offset %d: %w", b.BaseOffset(), err)
		}
		if held < maxHeldBytes {
			next = max(next, b.BaseOffset()+int64(b.LastDelta())+1)
		}
	}
	return entries, next, nil
}

// produce returns the offset of the batch, or of the one that it is a duplicate of.
func (c client) produce(ctx context.Context, topic store.TopicID, batch []byte) (int64, error) {
	request := kmsg.NewPtrProduceRequest()
	request.Version, request.Acks = 13, -1
	request.Topics = []kmsg.ProduceRequestTopic{{TopicID: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	response, err := c.call(ctx, request)
	if err != nil {
		return 0, err
	}
	result := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return result.BaseOffset, brokerError(result.ErrorCode, result.ErrorMessage)
}

// The positions in a record batch after its length, of its checksum, and after that.
const lengthEnd, crcStart, crcEnd = 12, 17, 21

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodeBatch returns the first record batch of a producer's epoch.
func encodeBatch(all []records.Record, p producer) ([]byte, error) {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(all) - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: p.id, ProducerEpoch: p.epoch, NumRecords: int32(len(all)),
	}
	for i := range all {
		record, err := all[i].Encode()
		if err != nil {
			return nil, err
		}
		record.OffsetDelta = int32(i)
		body := record.AppendTo(nil)[1:] // without its length, which is still 0
		batch.Records = append(binary.AppendVarint(batch.Records, int64(len(body))), body...)
	}
	encoded := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[lengthEnd-4:], uint32(len(encoded)-lengthEnd))
	binary.BigEndian.PutUint32(encoded[crcStart:], crc32.Checksum(encoded[crcEnd:], castagnoli))
	return encoded, nil
}
