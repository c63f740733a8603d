// Package upstream serves clients from the source of a migration, for as long as that assigns a topic's offsets.
//
// A [Producer] forwards the record batches of one client connection (producer.go, link.go). sequences.go keeps idempotent
// producers in order across brokers, and confirm.go acknowledges a batch only once every possible seal includes it.
// silence.go keeps batches from waiting for a source that responds to nothing.
// offsets.go asks the source where its logs end, so that consumers read their writes.
package upstream

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is what a Forwarder needs of the control plane.
type Plane interface {
	FindTopics(context.Context, *ops.FindTopicsRequest, ...api.Option) (*ops.FindTopicsResponse, error)
	GetLogInfo(context.Context, *ops.GetLogInfoRequest, ...api.Option) (*ops.GetLogInfoResponse, error)
}

// Config configures a Forwarder.
type Config struct {
	Source *source.Source // nil without migration.source.file
	// Topic returns a topic as this broker knows it, or nil.
	Topic func(context.Context, store.TopicID) *ops.TopicInfo
	// MaxItems bounds a request to the control plane.
	MaxItems   int
	Logger     *slog.Logger          // it must limit repeated lines
	Registerer prometheus.Registerer // may be nil
}

// Forwarder holds what the connections of a broker share.
type Forwarder struct {
	config    Config
	plane     Plane
	sequences sequences
	accepted  confirmations
	silence   silence
	pending   atomic.Int64 // batches without a result

	forwarded, failed prometheus.Counter
}

// New returns a forwarder. It runs goroutines only while batches wait for a result, or the source is silent.
func New(plane Plane, config Config) *Forwarder {
	metrics := promauto.With(config.Registerer)
	return &Forwarder{
		config:  config,
		plane:   plane,
		silence: silence{source: config.Source},
		forwarded: metrics.NewCounter(prometheus.CounterOpts{Name: "cpnode_migration_forwarded_bytes_total",
			Help: "Bytes of record batches that were forwarded to the source of a migration, and acknowledged."}),
		failed: metrics.NewCounter(prometheus.CounterOpts{Name: "cpnode_migration_forward_failures_total",
			Help: "Forwarded record batches that the source rejected or did not respond to."}),
	}
}

// Flush returns when every batch has its result, or ctx ends.
func (f *Forwarder) Flush(ctx context.Context) {
	for f.pending.Load() > 0 && ctx.Err() == nil {
		sleep.For(ctx, pollInterval)
	}
}

// batch is a record batch that is being forwarded to the source.
type batch struct {
	*write.Batch
	received time.Time
	topic    *ops.TopicInfo // as it was known when the batch was sent
	result   write.Result   // the source's
}

func errorResult(e *kerr.Error) write.Result {
	return write.Result{Code: e.Code, BaseOffset: -1, LogStartOffset: -1, LogAppendTime: -1}
}

func (f *Forwarder) complete(b *batch, result write.Result) {
	if result.Code == 0 {
		f.forwarded.Add(float64(len(b.Records)))
	}
	b.Done(result)
	f.pending.Add(-1)
}

// clientError is what a producer is told of the source's error. It must retry whatever is not about its own records or
// sequence. That includes MESSAGE_TOO_LARGE: the fence gives it even to the repeat of a stored batch, which Java would
// then split, so that it is no longer recognized as a duplicate.
func clientError(code int16) *kerr.Error {
	switch e := kerr.TypedErrorForCode(code); e {
	case kerr.CorruptMessage, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.UnsupportedCompressionType,
		kerr.UnsupportedForMessageFormat, kerr.RecordListTooLarge:
		return e
	case kerr.OutOfOrderSequenceNumber, kerr.DuplicateSequenceNumber, kerr.InvalidProducerEpoch, kerr.UnknownProducerID:
		return e
	case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.UnknownServerError:
		return kerr.RequestTimedOut
	}
	return kerr.NotEnoughReplicas
}
