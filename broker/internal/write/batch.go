package write

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Batch is a validated record batch that is not committed yet. A Batch is added to a Writer only once; a retry uses a copy.
type Batch struct {
	Log     ops.LogRef
	Records recordbatch.Batch
	// Frame is the request buffer that contains Records, or nil. The caller may release Frame once the batch has its result.
	Frame *buffers.Buffer
	// Lease accounts for the memory of Records, and may be nil. The caller may release Lease once the batch has its result.
	Lease *memory.Lease
	// SentBytes is the size in which the producer sent the batch. The field is set if Records may have been recompressed.
	SentBytes int
	// ClientID and Topic identify a held-back producer in metrics, heartbeats and log lines.
	ClientID, Topic string
	// TransactionalID is empty unless the batch is transactional. With AddsPartition the commit adds the partition to
	// the transaction, and sequences begin at 0 (transaction version 2).
	TransactionalID string
	AddsPartition   bool
	// With ChecksNumber the batch may only join the transaction numbered TransactionNumber (transaction version 1).
	ChecksNumber      bool
	TransactionNumber int64
	// AppendTime sets the timestamp of the records to the time of their commit (LogAppendTime).
	AppendTime bool
	// Latency is the topic's diskless.latency.
	Latency ops.Latency
	// Forwarded batches are sent to the source cluster of a migration, and never to a Writer.
	Forwarded bool
	// Unacknowledged means that the producer expects no response (acks=0), and therefore never retries.
	Unacknowledged bool
	// FirstInLine means that the producer will not resend any earlier batch of the partition, so no retry can fill a sequence gap before
	// this batch.
	FirstInLine bool
	// Deadline is when the producer times out and resends the batch.
	Deadline time.Time
	// Done is called once with the result, while the writer's lock is held.
	Done func(Result)

	request *request
	serial  uint64 // numbers the batches in the order in which they were added

	// Writer.mu guards the fields below.
	state  state
	route  *route
	buffer *buffer // nil unless the batch is buffered or committing
}

func (b *Batch) isIdempotent() bool { return b.Records.ProducerID() >= 0 }

// Result is the outcome of a batch.
type Result struct {
	Code                       int16 // Kafka's error code
	BaseOffset, LogStartOffset int64
	LogAppendTime              int64 // -1 unless the batch has AppendTime
	LoggedBytes                int   // the batch's share of an inline commit, after compression; 0 in an object
	// Duplicate means that the batch has the same sequence numbers as an earlier batch. BaseOffset is then the earlier batch's offset.
	Duplicate bool
	// Differs means that the earlier batch has a different timestamp, and therefore different records.
	Differs bool
}

func errorResult(e *kerr.Error) Result {
	return Result{Code: e.Code, BaseOffset: -1, LogStartOffset: -1, LogAppendTime: -1}
}
