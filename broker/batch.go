package broker

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
)

// batchError is why the batch of one partition is refused.
type batchError struct {
	code    int16
	reason  string // empty where the code says it all
	records []kmsg.ProduceResponseTopicPartitionErrorRecord
}

func refuseBatch(e *kerr.Error, format string, args ...any) *batchError {
	return &batchError{code: e.Code, reason: fmt.Sprintf(format, args...)}
}

// zstdVersion is the first version of Produce that may carry zstd.
const zstdVersion = 7

// checkBatch returns the batch that a producer sent for one partition, with the timestamp fields of its header
// corrected in place. Whatever it accepts, every consumer can read and the control plane can commit.
func (a *accepted) checkBatch(sent []byte, version int16, now time.Time) (recordbatch.Batch, *batchError) {
	b, problem := onlyBatch(sent)
	switch {
	case problem != nil:
		return nil, problem
	case b.IsZstd() && version < zstdVersion:
		return nil, refuseBatch(kerr.UnsupportedCompressionType, "zstd needs version %d of Produce", zstdVersion)
	case len(b) > a.maxBytes:
		return nil, refuseBatch(kerr.MessageTooLarge, "the batch has %d bytes, and max.message.bytes is %d", len(b), a.maxBytes)
	}
	if problem = checkHeader(b); problem == nil {
		problem = a.checkRecords(b, now)
	}
	if problem != nil {
		return nil, problem
	}
	return b, nil
}

func onlyBatch(sent []byte) (recordbatch.Batch, *batchError) {
	b, rest, ok := recordbatch.Cut(sent)
	switch {
	case recordbatch.OfNoFormat(sent):
		return nil, refuseBatch(kerr.CorruptMessage, "the batch has a length or a magic that no format has")
	case recordbatch.OtherFormat(sent):
		return nil, refuseBatch(kerr.InvalidRecord, "the batch must have magic 2")
	case !ok:
		return nil, refuseBatch(kerr.InvalidRecord, "the batch is missing or cut short")
	case len(rest) > 0:
		return nil, refuseBatch(kerr.InvalidRecord, "a partition takes one batch in a request, and %d bytes follow it", len(rest))
	}
	return b, nil
}

func checkHeader(b recordbatch.Batch) *batchError {
	switch {
	case !b.Intact():
		return refuseBatch(kerr.CorruptMessage, "the checksum of the batch is wrong")
	case b.BaseOffset() != 0:
		return refuseBatch(kerr.InvalidRecord, "the base offset must be 0, not %d", b.BaseOffset())
	case b.Count() < 1 || b.LastDelta() != b.Count()-1:
		return refuseBatch(kerr.InvalidRecord, "the batch counts %d records, and its last offset delta is %d", b.Count(), b.LastDelta())
	case b.IsControl():
		return refuseBatch(kerr.InvalidRecord, "clients cannot write control records")
	case b.OfTransaction():
		return refuseTransaction()
	case b.ProducerID() >= 0 && b.Sequence() < 0:
		return refuseBatch(kerr.InvalidRecord, "a batch with a producer id needs a base sequence >= 0, not %d", b.Sequence())
	case b.ProducerID() >= 0 && b.ProducerEpoch() < -1:
		return refuseBatch(kerr.InvalidProducerEpoch, "the producer epoch is %d", b.ProducerEpoch())
	}
	return nil
}

func refuseTransaction() *batchError {
	return refuseBatch(kerr.TransactionalIDAuthorizationFailed, "transactions are not served")
}

func (a *accepted) checkRecords(b recordbatch.Batch, now time.Time) *batchError {
	earliest, latest := a.timestampBounds(now)
	times, err := b.Validate(earliest, latest, a.maxDecompressed)
	switch {
	case errors.Is(err, recordbatch.ErrTooLarge): // the Java client then splits the batch
		return refuseBatch(kerr.MessageTooLarge, "%v", err)
	case err != nil:
		return refuseBatch(kerr.InvalidRecord, "%v", err)
	case a.appendTime && b.HasAppendTime():
		return refuseBatch(kerr.InvalidTimestamp, "a producer must not set the timestamp type LogAppendTime")
	case len(times.Outside) > 0:
		problem := refuseBatch(kerr.InvalidTimestamp, "timestamps must be within [%d, %d]: see message.timestamp.before.max.ms and message.timestamp.after.max.ms", earliest, latest)
		for _, r := range times.Outside {
			message := fmt.Sprintf("timestamp %d is not within [%d, %d]", r.Timestamp, earliest, latest)
			problem.records = append(problem.records, kmsg.ProduceResponseTopicPartitionErrorRecord{RelativeOffset: r.Index, ErrorMessage: &message})
		}
		return problem
	}
	b.SetCreateTime(times.Max)
	return nil
}

func (a *accepted) timestampBounds(now time.Time) (earliest, latest int64) {
	earliest, latest = math.MinInt64, math.MaxInt64
	if !a.appendTime && a.behind < forever {
		earliest = now.Add(-a.behind).UnixMilli()
	}
	if !a.appendTime && a.ahead < forever {
		latest = now.Add(a.ahead).UnixMilli()
	}
	return earliest, latest
}
