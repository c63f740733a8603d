// Package write is a broker's write path. A [Writer] buffers the record batches of all connections, uploads them as one object
// (writer.go, upload.go) and commits it (commit.go). Some batches are written inline, in the commit itself (inline.go,
// inline_queue.go): small ones, those of topics that ask for it, and those of producers that the object store's latency would
// hold back (sender.go, held_back.go). route.go keeps each producer in order across these paths. limits.go keeps one producer
// from getting a shared commit rejected. window.go bounds the uploads on a slow store, and inline_rejected.go and evict.go keep
// small writes going while it is unavailable. fairness.go and express.go keep a few producers from delaying all others.
package write

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Plane is what a Writer needs of the control plane. See also InlinePlane.
type Plane interface {
	CommitFile(context.Context, *ops.CommitFileRequest, ...api.Option) (*ops.CommitFileResponse, error)
}

// Config configures a Writer. The first four fields are those of broker.Config.
type Config struct {
	CommitInterval    time.Duration
	InlineMaxBytes    int
	InlineRateBytes   int64
	InlineBudgetBytes int64
	// Limits are those of the control plane; the zero value limits no commit.
	Limits ops.Limits
	// Inline is nil if the control plane takes no records in commits.
	Inline InlinePlane
	// RowsPerSecond returns this broker's share of the control plane's row budget; 0 or nil means no limit.
	RowsPerSecond func() int64
	// KeyPrefix begins the key of every object.
	KeyPrefix string
	// Self returns this broker's id, and whether the control plane assigned it.
	Self func() (id int32, registered bool)
	// Uploaded is called with each object before its commit. It must not change the content.
	Uploaded func(key string, content *buffers.Chain)
	// SmallCommitted, if set, is told how long each commit of small writes took.
	SmallCommitted func(time.Duration)
	Logger         *slog.Logger
	Registerer     prometheus.Registerer // may be nil
}

// Batch is a validated record batch that is not committed yet.
type Batch struct {
	Log     ops.LogRef
	Records recordbatch.Batch
	// Frame is the request that Records lies in, or nil. The caller may release it once the batch has its result.
	Frame *buffers.Buffer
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
	// Done is called once, with the result.
	Done func(Result)

	sender      *Sender
	forceInline bool   // its topic or its held-back producer makes it inline, whatever the traffic
	tiny        bool   // its request has at most tinyRequest bytes
	quiet       bool   // its sender adds little to the rate of small batches
	steady      bool   // its sender is quiet, and has been sending for a while
	ownRoute    bool   // it has acks=0, and was taken out of the route that such batches share
	senderBytes int    // that its sender had pending, with its request
	serial      uint64 // numbers the batches in the order in which they were added
	request     uint64 // the serial of the first batch of its request
	added       time.Time
	inOutage    bool // uploads were failing when it was added
	route       *route
	object      *object // nil if it is inline
	evicted     bool    // it got its result, or was dispatched again, while its object was pending
	// session ends when the writer is suspended or closed. The batch is neither uploaded nor committed after that.
	session context.Context
}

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
