package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// topicCompression returns false if a topic keeps the codecs of its producers.
func topicCompression(config map[string]string) (recordbatch.Compression, bool) {
	codec, set := topicconfig.CompressionType.Lookup(config)
	if !set {
		return recordbatch.Compression{}, false
	}
	if key, hasLevels := topicconfig.CompressionLevels[codec]; hasLevels {
		if level, set := key.Lookup(config); set {
			return recordbatch.CompressionOf(codec, new(int(level)))
		}
	}
	return recordbatch.CompressionOf(codec, nil)
}

// recompress gives a batch the codec of its topic. As in Kafka, one that has it is kept whatever its level, and any other
// must be within max.message.bytes both before and after.
func (p *produceCall) recompress(ctx context.Context, b checkedBatch, config map[string]string,
	maxBytes int) (recordbatch.Batch, *batchError) {
	target, ok := topicCompression(config)
	if !ok || b.Has(target) {
		return b.Batch, nil
	}
	// The memory pool lets one request exceed its limit, so small batches that grow need a bound of their own.
	room := min(target.MaxBatchBytes(b.recordsBytes), int64(maxBytes))
	if p.recompressed > 0 && p.recompressed+room > int64(p.broker.config.MaxRequestBytes) {
		return nil, rejectBatch(kerr.RequestTimedOut,
			"after recompression with the topics' compression.type, the request exceeds "+
				"socket.request.max.bytes; send this record batch again")
	}
	p.recompressed += room
	if p.call.lease.Grow(ctx, room) != nil {
		return nil, &batchError{code: kerr.RequestTimedOut.Code}
	}
	stored, err := b.Recompress(target, b.recordsBytes, int(room))
	switch {
	case errors.Is(err, recordbatch.ErrExceedsLimit):
		return nil, rejectBatch(kerr.MessageTooLarge, "with compression.type=%s the record batch exceeds max.message.bytes (%d)",
			topicconfig.CompressionType.Of(config), maxBytes)
	case err != nil:
		return nil, rejectBatch(kerr.UnknownServerError, "cannot recompress the record batch: %v", err)
	}
	return stored, nil
}
