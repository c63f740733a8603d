package offsetsfeed

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

const (
	// objectBytes is the size at which a cycle appends the records collected so far, before continuing.
	objectBytes = 8 << 20
	// batchBytes is within the default fetch size of every client. Only the record of a very large group exceeds batchBytes.
	batchBytes = 256 << 10
	// maxBatches keeps the commit of an object far below the size of a log entry.
	maxBatches = 1000
	// storeTimeout bounds each request to the object store.
	storeTimeout = 30 * time.Second
)

// errInterleaved means that the topic has records that the session did not know about when comparing the state.
var errInterleaved = errors.New("an earlier commit has taken effect late")

// object holds the record batches of one commit.
type object struct {
	content []byte
	batches []ops.CommitBatch
	records [][]record // the records of each batch
}

// appendRecords writes the records to the topic, in order within each partition, and adds the records to the session's contents. s.known
// has one element per partition. The record batches are collected in an object, which is committed whenever the limit of batches per commit
// is reached.
func (s *session) appendRecords(ctx context.Context, topic *feedTopic, records []record) error {
	byPartition := make([][]record, len(s.known))
	for _, r := range records {
		p := partitionOf(r.group, len(s.known))
		byPartition[p] = append(byPartition[p], r)
	}
	nowMs := s.worker.Clock.Now().UnixMilli()
	var o object
	for partition, rest := range byPartition {
		for len(rest) > 0 {
			count := recordsOfNextBatch(rest)
			start := len(o.content)
			o.content = appendBatch(o.content, rest[:count], nowMs)
			batch := ops.PlainBatch(s.topicID, int32(partition), int64(count))
			o.batches = append(o.batches, batch.At(int64(start), int64(len(o.content)-start)).Stamped(nowMs))
			o.records = append(o.records, rest[:count])
			rest = rest[count:]
			if len(o.batches) < min(maxBatches, s.config.Settings.Limits.Batches) {
				continue
			}
			if err := s.appendObject(ctx, topic, &o); err != nil {
				return err
			}
			o = object{}
		}
	}
	return s.appendObject(ctx, topic, &o)
}

// recordsOfNextBatch returns how many leading records fit into batchBytes. The first record always counts.
func recordsOfNextBatch(records []record) int {
	size := 0
	for i := range records {
		size += records[i].size()
		if size > batchBytes && i > 0 {
			return i
		}
	}
	return len(records)
}

// appendObject commits an object, and adds the object's records to the session's contents. A commit is never retried: if the outcome is
// unknown, the next cycle's replay finds any records that were written.
func (s *session) appendObject(ctx context.Context, topic *feedTopic, o *object) error {
	if len(o.batches) == 0 {
		return nil
	}
	response, err := s.commit(ctx, topic, o)
	if err != nil {
		return err
	}
	for i, result := range response.Batches {
		known := &s.known[result.Partition]
		switch {
		case result.Error == ops.UnknownTopicOrPartition: // the topic was deleted, and may come back before the next cycle
			s.changes.markAllDue()
			return nil
		case result.Error != ops.None:
			return ops.Errorf(result.Error, "partition %d has rejected its records", result.Partition)
		// The partition has records that the session has not replayed (known.end is the next offset that the session expects), so the
		// comparison may have been wrong.
		case result.AssignedBaseOffset != known.end:
			return errInterleaved
		}
		for _, r := range o.records[i] {
			s.contents.add(r)
		}
		known.end += int64(len(o.records[i]))
		s.written.Add(float64(len(o.records[i])))
	}
	return nil
}

// commit stores and commits an object. Small amounts go inline, so that a small cluster does not pay for a PUT every second. If the inline
// commit is rejected, the object is uploaded instead.
func (s *session) commit(ctx context.Context, topic *feedTopic, o *object) (*ops.CommitFileResponse, error) {
	// Only commits with the uploader ID OffsetsFeedUploader may append to the topic.
	request := ops.CommitFileRequest{
		Format: 1, UploaderBrokerID: ops.OffsetsFeedUploader, FileSize: int64(len(o.content)), Batches: o.batches,
	}
	if topic.takesInline && len(o.content) <= s.config.InlineMaxBytes {
		inline := request
		inline.ObjectKey = s.keys.next(s.config.Prefix())
		inline.Bytes = o.content
		response, err := s.config.Commit(ctx, &inline)
		if !ops.HasCode(err, ops.InlineRefused, ops.RequestTooLarge) {
			return response, err
		}
	}
	request.ObjectKey = s.keys.next(s.config.Prefix())
	upload, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := s.config.Objects.Put(upload, request.ObjectKey, bytes.NewReader(o.content), request.FileSize); err != nil {
		return nil, fmt.Errorf("upload of %s: %w", request.ObjectKey, err)
	}
	return s.config.Commit(ctx, &request)
}

// Byte offsets in a record batch: the end of the length field, and the start and end of the checksum.
const lengthEnd, crcStart, crcEnd = 12, 17, 21

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendBatch appends the records to b as one uncompressed Kafka record batch without a producer ID. The batch's length and checksum are
// filled in last.
func appendBatch(b []byte, records []record, nowMs int64) []byte {
	header := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(records) - 1), FirstTimestamp: nowMs, MaxTimestamp: nowMs,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(len(records)),
	}
	start := len(b)
	b = header.AppendTo(b)
	var key, body []byte
	for i := range records {
		key = records[i].appendTo(key[:0])
		body = (&kmsg.Record{OffsetDelta: int32(i), Key: key, Value: records[i].value}).AppendTo(body[:0])
		fields := body[1:] // without its length, which is still 0
		b = append(binary.AppendVarint(b, int64(len(fields))), fields...)
	}
	batch := b[start:]
	binary.BigEndian.PutUint32(batch[lengthEnd-4:], uint32(len(batch)-lengthEnd))
	binary.BigEndian.PutUint32(batch[crcStart:], crc32.Checksum(batch[crcEnd:], castagnoli))
	return b
}

// objectKeys generates keys in a broker's format, so that the objects are merged, compacted and scanned for orphans like other objects.
type objectKeys struct {
	process string
	last    int64
}

func newObjectKeys(now time.Time) objectKeys {
	var random [8]byte
	_, _ = rand.Read(random[:]) // it never fails
	return objectKeys{process: fmt.Sprintf("%013d-%x", now.UnixMilli(), random)}
}

func (k *objectKeys) next(prefix string) string {
	k.last++
	return fmt.Sprintf("%s%s/%010d", prefix, k.process, k.last)
}
