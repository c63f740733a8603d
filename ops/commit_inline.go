package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/store"
)

// A commit-file with `bytes` carries its records inline. A broker that sends one must follow these rules:
//   - The key is used only once. `file_size` is the size of the content, which has the batches in order. They must be Kafka record
//     batches, because flushing merges them.
//   - With `compression: "zstd"`, `bytes` is compressed, and stays so in the log. `file_size`, at most 16 MiB, and the batches describe
//     the content before compression.
//   - On INLINE_REFUSED, upload an object and commit that instead. If an earlier attempt had an unknown outcome, first get `safe: true`
//     from is-safe-to-delete-file with `fence`, and use a new key.
//   - A retry returns the original response until forgotten.key.retention.ms after the flush, unless commit.replay.retention.ms expires
//     first. A later retry would duplicate the records, so retry for at most half of that time.
//
// A leader without an object store rejects inline records. So does a node that is assembled without server.Start, unless it sets
// Settings.InlineBytes and runs merge.NewGatherer while it is the leader.

// DefaultInlineBytes is the default of Settings.InlineBytes for a node that has an object store.
const DefaultInlineBytes = 256 << 20

// A quarter of Settings.InlineBytes is reserved for small commits. While the object store is unavailable, nothing is flushed, and
// bulk producers would otherwise use up the whole limit and block the small writes too.
const (
	reservedPart     = 4       // the reserve is the limit divided by this
	smallCommitBytes = 8 << 10 // the largest commit that may use the reserve
)

// Latency is the value of a topic's diskless.latency. It selects which records are sent inline through the Raft log, instead of
// being uploaded to the object store first.
type Latency int8

// The values of diskless.latency.
const (
	LatencyInline Latency = iota // those for which the broker finds the object store too slow
	LatencyBucket                // no records are inline
	LatencyLow                   // all records are inline
)

// LatencyOf returns the diskless.latency of a topic with this config.
func LatencyOf(config map[string]string) Latency {
	switch topicconfig.Latency.Of(config) {
	case topicconfig.LatencyBucket:
		return LatencyBucket
	case topicconfig.LatencyLow:
		return LatencyLow
	}
	return LatencyInline
}

// TakesInline reports whether a topic with this config accepts inline records.
func TakesInline(config map[string]string) bool { return LatencyOf(config) != LatencyBucket }

// isInline reports whether the request carries its records, instead of referring to an uploaded object.
func (r *CommitFileRequest) isInline() bool { return len(r.Bytes) > 0 }

// validateBytes checks the fields of an inline commit. Each batch must lie within the content, so that it can be read. Batches
// must not overlap, or they would take more space when they are flushed to an object than they were charged for.
func (r *CommitFileRequest) validateBytes() error {
	switch compressed := r.Compression != ""; {
	case compressed && (r.Compression != compression.Name || !r.isInline()):
		return invalid("compression", "must be %s, and requires bytes", compression.Name)
	case !r.isInline():
		return nil
	case compressed && (r.FileSize < 1 || r.FileSize > compression.MaxBytes):
		return invalid("file_size", "must be the size of bytes before compression, from 1 to %d", compression.MaxBytes)
	case !compressed && r.FileSize != int64(len(r.Bytes)):
		return invalid("file_size", "must be %d, the size of bytes", len(r.Bytes))
	}
	end := int64(0)
	for i := range r.Batches {
		b := &r.Batches[i]
		if b.ByteOffset < end || b.ByteSize > r.FileSize-b.ByteOffset {
			return invalid(fmt.Sprintf("batches[%d].byte_offset", i), "the batch must be within bytes, after the previous batch")
		}
		end = b.ByteOffset + b.ByteSize
	}
	return nil
}

// content returns the bytes that the state stores for an inline commit, and nothing for other commits. They are stored
// uncompressed, so that a fetch can read a single batch.
func (r *CommitFileRequest) content() ([]byte, *Error) {
	if r.Compression == "" {
		return r.Bytes, nil
	}
	content, err := checkedContent.Take(r.Bytes, r.FileSize)
	if err != nil {
		return nil, r.undecodable()
	}
	return content, nil
}

// checkedContent passes the content from the leader's check to its Apply. It changes no result.
var checkedContent compression.Memo

// checkContent returns the rejection that content would return.
func (r *CommitFileRequest) checkContent() *Error {
	if r.Compression != "" && checkedContent.Check(r.Bytes, r.FileSize) != nil {
		return r.undecodable()
	}
	return nil
}

func (r *CommitFileRequest) undecodable() *Error {
	return Errorf(InvalidRequest, "bytes: must be zstd that decompresses to file_size (%d) bytes", r.FileSize)
}

// checkInline returns an INLINE_REFUSED *Error as its result if the state cannot accept the commit's inline bytes. The result is
// nil if it can, or if the commit is not inline.
func (c *commitFile) checkInline(tx *store.ReadTx) (any, error) {
	const cure = "; upload them as an object and commit that"
	if !c.request.isInline() {
		return nil, nil
	}
	if c.inlineBytes == 0 {
		return Errorf(InlineRefused, "bytes: the leader has no object store to flush them to, or inline.max.bytes is 0"+cure), nil
	}
	if held := tx.Meta().Totals.InlineBytes; c.request.FileSize > c.inlineBytes-held {
		return Errorf(InlineRefused, "bytes: %d are already stored inline, the limit is %d "+
			"(inline.max.bytes, or three quarters of it for over 8 KiB)"+cure, held, c.inlineBytes), nil
	}
	// Batches of one topic are usually adjacent, so remembering the previous topic saves most reads.
	var seen store.TopicID
	for i := range c.request.Batches {
		if c.request.Batches[i].TopicID == seen {
			continue
		}
		seen = c.request.Batches[i].TopicID
		t, _, err := tx.Topic(seen)
		if err != nil {
			return nil, err
		}
		if !TakesInline(t.Config) {
			return Errorf(InlineRefused, "bytes: topic %s has %s=%s"+cure, t.Name, topicconfig.Latency.Name, topicconfig.LatencyBucket), nil
		}
	}
	return nil, nil
}

// appendedLogs returns the logs in which the commit has assigned offsets.
func (p *commitPlan) appendedLogs() (logs []store.LogKey) {
	for i := range p.partitions {
		if part := &p.partitions[i]; part.nextOffset != part.firstOffset {
			logs = append(logs, part.key)
		}
	}
	return logs
}

// withoutRecords returns a copy of the command with zeros in place of its inline records: see WithoutSecrets. The zeros are
// uncompressed and have the size of the content, so applying the copy still assigns the same offsets.
func (c *commitFile) withoutRecords() any {
	hidden := *c
	size := len(c.request.Bytes)
	if content, rejection := c.request.content(); rejection == nil {
		size = len(content)
		hidden.request.Compression = ""
	}
	hidden.request.Bytes = make(Bytes, size)
	hidden.logged = nil
	return &hidden
}
