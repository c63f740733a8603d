package write

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Batch is a validated record batch that is not committed yet. It is added only once; a retry is a copy.
type Batch struct {
	Log     ops.LogRef
	Records recordbatch.Batch
	// Frame is the request that Records lies in, or nil. The caller may release it once the batch has its result.
	Frame *buffers.Buffer
	// Lease accounts for the memory of Records, and may be nil. The caller releases it in the same way.
	Lease *memory.Lease
	// SentBytes is the size as the producer sent it. It is set if Records may have been recompressed.
	SentBytes int
	// ClientID and Topic name a producer that is held back.
	ClientID, Topic string
	// TransactionalID is empty unless the batch is transactional. With AddsPartition the commit adds the partition to
	// the transaction, and sequences begin at 0 (transaction version 2).
	TransactionalID string
	AddsPartition   bool
	// With ChecksNumber the batch joins no transaction but that of TransactionNumber (transaction version 1).
	ChecksNumber      bool
	TransactionNumber int64
	// AppendTime gives the records the time of their commit.
	AppendTime bool
	// Latency is the topic's diskless.latency.
	Latency ops.Latency
	// Forwarded batches go to the source of a migration, and never to a Writer.
	Forwarded bool
	// Unacknowledged says that the producer waits for no response (acks=0), and so never retries.
	Unacknowledged bool
	// FirstInLine says that its producer will not send any earlier batch of the partition again, so no retry can close a gap before it.
	FirstInLine bool
	// Deadline is when the producer gives up, and sends the batch again.
	Deadline time.Time
	// Done is called once, with the result. The writer's lock is held meanwhile.
	Done func(Result)

	request *request
	serial  uint64 // numbers the batches in the order in which they were added

	// These need the writer's mu.
	state  state
	route  *route
	buffer *buffer // nil unless it is buffered or committing
}

func (b *Batch) isIdempotent() bool { return b.Records.ProducerID() >= 0 }

// Result is the outcome of a batch.
type Result struct {
	Code                       int16 // Kafka's error code
	BaseOffset, LogStartOffset int64
	LogAppendTime              int64 // -1 unless the batch has AppendTime
	LoggedBytes                int   // its share of an inline commit, after compression; 0 in an object
	// Duplicate says that the batch has the sequences of an earlier one, whose offset BaseOffset is.
	Duplicate bool
	// Differs says that this earlier batch has another timestamp, and so other records.
	Differs bool
}

func errorResult(e *kerr.Error) Result {
	return Result{Code: e.Code, BaseOffset: -1, LogStartOffset: -1, LogAppendTime: -1}
}
