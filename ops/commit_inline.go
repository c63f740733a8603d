package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// DefaultInlineBytes is Settings.InlineBytes of a cpnode that has an object store.
const DefaultInlineBytes = 256 << 20

// One part in reservedPart of Settings.InlineBytes is kept for commits of at most smallCommitBytes, which then outlast an
// outage of the object store beside bulk.
const reservedPart, smallCommitBytes = 4, 8 << 10

// Latency is a topic's diskless.latency: which of its records go through the log.
type Latency int8

// The values of diskless.latency.
const (
	LatencyInline Latency = iota // those for which the broker finds the object store too slow
	LatencyBucket                // none
	LatencyLow                   // all
)

// LatencyOf reads a topic's config.
func LatencyOf(config map[string]string) Latency {
	switch topicconfig.Latency.Of(config) {
	case topicconfig.LatencyBucket:
		return LatencyBucket
	case topicconfig.LatencyLow:
		return LatencyLow
	}
	return LatencyInline
}

// TakesInline says whether the records of a topic with this config may enter the log.
func TakesInline(config map[string]string) bool { return LatencyOf(config) != LatencyBucket }

func (r *CommitFileRequest) inline() bool { return len(r.Bytes) > 0 }

// validateBytes refuses batches that could not be read from the bytes, or would be larger when gathered.
func (r *CommitFileRequest) validateBytes() error {
	switch compressed := r.Compression != ""; {
	case compressed && (r.Compression != compression.Name || !r.inline()):
		return invalid("compression", "must be %s, and requires bytes", compression.Name)
	case !r.inline():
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
			return invalid(fmt.Sprintf("batches[%d].byte_offset", i), "the batch must lie within bytes, after the previous batch")
		}
		end = b.ByteOffset + b.ByteSize
	}
	return nil
}

// content is what the state keeps of an inline commit. It is not compressed, so that a batch can be read by itself.
func (r *CommitFileRequest) content() ([]byte, *Error) {
	if r.Compression == "" {
		return r.Bytes, nil
	}
	content, err := compression.Decompress(r.Bytes, r.FileSize)
	if err != nil {
		return nil, Errorf(InvalidRequest, "bytes: must be zstd that decompresses to file_size (%d) bytes", r.FileSize)
	}
	return content, nil
}

// refusesBytes is the result of a new commit whose bytes the state does not take, else nil.
func (c *commitFile) refusesBytes(tx *store.ReadTx) (any, error) {
	const cure = "; upload them as an object and commit that"
	if !c.request.inline() {
		return nil, nil
	}
	if c.inlineBytes == 0 {
		return Errorf(InlineRefused, "bytes: the leader has no object store to flush them to, or inline.max.bytes is 0"+cure), nil
	}
	if held := tx.Meta().Totals.InlineBytes; c.request.FileSize > c.inlineBytes-held {
		return Errorf(InlineRefused, "bytes: %d are already stored inline, the limit is %d (inline.max.bytes, or three quarters of it for over 8 KiB)"+cure, held, c.inlineBytes), nil
	}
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

// written are the logs that got batches.
func (p *commitPlan) written() (logs []store.LogKey) {
	for i := range p.parts {
		if part := &p.parts[i]; part.next != part.first {
			logs = append(logs, part.key)
		}
	}
	return logs
}

// withoutRecords has zeros in their place. They are not compressed, so that the command still assigns its offsets.
func (c *commitFile) withoutRecords() any {
	hidden := *c
	size := len(c.request.Bytes)
	if content, refusal := c.request.content(); refusal == nil {
		size = len(content)
		hidden.request.Compression = ""
	}
	hidden.request.Bytes = make(Bytes, size)
	hidden.logged = nil
	return &hidden
}
