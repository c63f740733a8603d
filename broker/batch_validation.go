package broker

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// batchError is why the batch of one partition is rejected.
type batchError struct {
	code    int16
	reason  string // empty if the code is enough
	records []recordError

	// These are for the metrics. The topic is empty until the producer is known to be allowed to write to it, and the cause if the
	// code tells it.
	topic string
	cause traffic.Reason
}

func rejectBatch(e *kerr.Error, format string, args ...any) *batchError {
	return &batchError{code: e.Code, reason: fmt.Sprintf(format, args...)}
}

// checkedBatch is a batch that checkBatch has accepted.
type checkedBatch struct {
	recordbatch.Batch
	recordsBytes int64 // without compression
}

// zstdVersion is the first version of Produce that may carry zstd.
const zstdVersion = 7

// checkBatch returns the batch that a producer sent for one partition, with the timestamp fields of its header
// corrected in place. Whatever it accepts, every consumer can read and the control plane can commit.
func (a *recordLimits) checkBatch(sent []byte, version int16, now time.Time) (checkedBatch, *batchError) {
	b, problem := onlyBatch(sent)
	switch {
	case problem != nil:
	case b.IsZstd() && version < zstdVersion:
		problem = rejectBatch(kerr.UnsupportedCompressionType, "zstd requires Produce version %d", zstdVersion)
	case len(b) > a.maxBytes:
		problem = rejectBatch(kerr.MessageTooLarge,
			"the record batch is %d bytes, which exceeds max.message.bytes (%d)", len(b), a.maxBytes)
	default:
		problem = checkHeader(b)
	}
	if problem != nil {
		return checkedBatch{}, problem
	}
	return a.checkRecords(b, now)
}

func onlyBatch(sent []byte) (recordbatch.Batch, *batchError) {
	b, rest, ok := recordbatch.Cut(sent)
	switch {
	case recordbatch.OfNoFormat(sent):
		return nil, rejectBatch(kerr.CorruptMessage, "the record batch has an invalid length or magic byte")
	case recordbatch.OtherFormat(sent):
		return nil, rejectBatch(kerr.InvalidRecord, "the record batch must have magic 2")
	case !ok:
		return nil, rejectBatch(kerr.InvalidRecord, "the record batch is missing or truncated")
	case len(rest) > 0:
		return nil, rejectBatch(kerr.InvalidRecord,
			"only one record batch per partition is allowed in a request, but %d bytes follow it", len(rest))
	}
	return b, nil
}

func checkHeader(b recordbatch.Batch) *batchError {
	switch {
	case !b.Intact():
		return rejectBatch(kerr.CorruptMessage, "the record batch failed its CRC check")
	case b.BaseOffset() != 0:
		return rejectBatch(kerr.InvalidRecord, "the base offset must be 0, not %d", b.BaseOffset())
	case b.Count() < 1 || b.LastDelta() != b.Count()-1:
		return rejectBatch(kerr.InvalidRecord,
			"the record batch has a record count of %d, but its last offset delta is %d", b.Count(), b.LastDelta())
	case b.IsControl():
		return rejectBatch(kerr.InvalidRecord, "clients cannot write control records")
	case b.ProducerID() >= 0 && b.Sequence() < 0:
		return rejectBatch(kerr.InvalidRecord, "a record batch with a producer ID requires a base sequence >= 0, not %d", b.Sequence())
	case b.ProducerID() >= 0 && b.ProducerEpoch() < -1:
		return rejectBatch(kerr.InvalidProducerEpoch, "invalid producer epoch %d", b.ProducerEpoch())
	}
	return nil
}

func (a *recordLimits) checkRecords(b recordbatch.Batch, now time.Time) (checkedBatch, *batchError) {
	earliest, latest := a.timestampBounds(now)
	found, err := b.ValidateWith(earliest, latest, a.maxDecompressed, a.inspection)
	switch {
	case errors.Is(err, recordbatch.ErrTooLarge): // the Java client then splits the batch
		return checkedBatch{}, rejectBatch(kerr.MessageTooLarge, "%v", err)
	case err != nil:
		return checkedBatch{}, rejectBatch(kerr.InvalidRecord, "%v", err)
	case a.appendTime && b.HasAppendTime():
		return checkedBatch{}, rejectBatch(kerr.InvalidTimestamp, "a producer must not set the timestamp type LogAppendTime")
	case len(found.Outside) > 0 || (a.needsKeys && len(found.Keyless()) > 0):
		return checkedBatch{}, a.rejectRecords(&found, earliest, latest)
	}
	b.SetCreateTime(found.Max)
	return checkedBatch{b, found.Bytes}, nil
}

type recordError = kmsg.ProduceResponseTopicPartitionErrorRecord

// rejectRecords lists the invalid records. As in Kafka, a record's missing key takes precedence over its timestamp, and any
// reported timestamp decides the error of the batch.
func (a *recordLimits) rejectRecords(found *recordbatch.Findings, earliest, latest int64) *batchError {
	var keyless []int32
	var records []recordError
	if a.needsKeys {
		keyless = found.Keyless()
	}
	for _, index := range keyless {
		records = append(records, recordError{RelativeOffset: index, ErrorMessage: new("a compacted topic requires a key")})
	}
	for _, r := range found.Outside {
		if !slices.Contains(keyless, r.Index) {
			message := fmt.Sprintf("timestamp %d is not within [%d, %d]", r.Timestamp, earliest, latest)
			records = append(records, recordError{RelativeOffset: r.Index, ErrorMessage: &message})
		}
	}
	problem := rejectBatch(kerr.InvalidRecord, "every record must have a key, since the topic's cleanup.policy includes compact")
	problem.cause = traffic.MissingKey
	if len(records) > len(keyless) {
		problem = rejectBatch(kerr.InvalidTimestamp,
			"timestamps must be within [%d, %d]: see message.timestamp.before.max.ms and message.timestamp.after.max.ms", earliest, latest)
	}
	slices.SortFunc(records, func(x, y recordError) int { return cmp.Compare(x.RelativeOffset, y.RelativeOffset) })
	problem.records = records
	return problem
}

func (a *recordLimits) timestampBounds(now time.Time) (earliest, latest int64) {
	earliest = math.MinInt64
	latest = math.MaxInt64
	if !a.appendTime && a.behind < forever {
		earliest = now.Add(-a.behind).UnixMilli()
	}
	if !a.appendTime && a.ahead < forever {
		latest = now.Add(a.ahead).UnixMilli()
	}
	return earliest, latest
}
