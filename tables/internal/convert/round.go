// Package convert turns the records of a topic into the data files of its table. A round reads from the table's offsets on, until it has
// reached the records of its start or has filled a file. It keeps nothing for the next, so any broker can run that.
package convert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/internal/recordtime"
	"github.com/cpnode/cpnode/internal/schemaframe"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Plane is what a round needs of the control plane.
type Plane interface {
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
}

// Job is what a round needs.
type Job struct {
	Plane Plane
	// Dial connects to the broker of this process.
	Dial     func() (net.Conn, error)
	Registry *Registry
	Cores    *datafile.Cores

	Table  *ops.DescribeTableResponse
	Folder *iceberg.Folder
	Origin iceberg.Origin
	Schema *columns.Schema
	// MaxBytes is about the size of all files together.
	MaxBytes int64
}

// Result is what a round has stored. It is part of the table only once it is committed.
type Result struct {
	Schema    *columns.Schema
	Entries   []iceberg.Entry
	Ranges    []ops.TableRange
	Undecoded int64
	// Failure is why some records were left for a later round, or nil.
	Failure error
}

// maxReading ends a round whose records compress so well that they do not fill a file, so that other tables get their turn.
const maxReading = 30 * time.Second

type round struct {
	*Job
	days                     *days
	lookups                  lookups
	shapes                   map[[2]datum.Reader]*shape
	plain                    plain
	keySubject, valueSubject string
}

// Run runs one round.
func Run(ctx context.Context, job *Job) (*Result, error) {
	conn, err := job.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	r := newRound(job)
	cursors := cursorsOf(job.Table.Partitions)
	f := &fetcher{conn: conn, topic: job.Table.TopicID, pending: slices.Clone(cursors)}
	take := func(c *cursor, record *kgo.Record) error { return r.take(ctx, c, record) }
	for began := time.Now(); err == nil && len(f.pending) > 0 && r.days.expectedBytes() < job.MaxBytes && time.Since(began) < maxReading; {
		err = f.fetch(ctx, take)
	}
	result := &Result{Failure: f.failure, Ranges: rangesOf(cursors)}
	if !errors.Is(err, errFull) { // the records before an error are committed all the same
		result.Failure = cmp.Or(err, f.failure)
	}
	result.Entries, err = r.days.finish(ctx)
	result.Schema = r.days.layout.Schema
	result.Undecoded = r.days.failed.Load()
	return result, cmp.Or(err, r.lookups.confirmMisses(ctx))
}

func newRound(job *Job) *round {
	r := &round{
		Job: job, plain: plain(datum.Binary), shapes: map[[2]datum.Reader]*shape{},
		days:       &days{Job: job, layout: datafile.NewLayout(job.Schema), byDay: map[iceberg.Day]*day{}},
		lookups:    lookups{registry: job.Registry, schemas: map[schemaKey]lookup{}, readers: map[readerKey]datum.Reader{}},
		keySubject: job.Table.TopicName + "-key", valueSubject: job.Table.TopicName + "-value",
	}
	if topicconfig.TableFormat.Of(job.Table.Config) == topicconfig.FormatText {
		r.plain = plain(datum.String)
	}
	return r
}

// cursorsOf returns the partitions that have new records. Those that have waited longest come first.
func cursorsOf(partitions []ops.TablePartition) (cursors []*cursor) {
	byAge := func(a, b ops.TablePartition) int { return cmp.Compare(a.PendingSince, b.PendingSince) }
	for _, p := range slices.SortedFunc(slices.Values(partitions), byAge) {
		if p.Offset < p.EndOffset {
			empty := ops.TableRange{Partition: p.Partition, From: p.Offset, To: p.Offset}
			cursors = append(cursors, &cursor{TableRange: empty, end: p.EndOffset})
		}
	}
	return cursors
}

func rangesOf(cursors []*cursor) (ranges []ops.TableRange) {
	for _, c := range cursors {
		if c.To > c.From {
			ranges = append(ranges, c.TableRange)
		}
	}
	slices.SortFunc(ranges, func(a, b ops.TableRange) int { return cmp.Compare(a.Partition, b.Partition) })
	return ranges
}

// take adds a record to the round, unless it returns an error.
func (r *round) take(ctx context.Context, c *cursor, record *kgo.Record) error {
	timestampMs, err := r.timestampOf(ctx, c, record)
	if err != nil {
		return err
	}
	key, value, err := r.decodingsOf(ctx, record)
	if err != nil {
		return err
	}
	if len(r.shapes) == maxLookups {
		return errFull
	}
	return r.days.add(ctx, row{
		shape: r.shapeOf(key.reader, value.reader), timestampMs: timestampMs, partition: c.Partition, offset: record.Offset,
		key: record.Key, keyFrom: int32(key.from), value: record.Value, valueFrom: int32(value.from), reason: value.reason,
		headers: record.Headers,
	})
}

func (r *round) decodingsOf(ctx context.Context, record *kgo.Record) (key, value decoding, err error) {
	if frame, hasSchema := schemaframe.OfKey(record.Key, record.Headers); hasSchema {
		key, err = r.lookups.find(ctx, r.keySubject, &frame, len(record.Key))
	}
	frame, hasSchema := schemaframe.OfValue(record.Value, record.Headers)
	switch {
	case err != nil || record.Value == nil:
	case hasSchema:
		value, err = r.lookups.find(ctx, r.valueSubject, &frame, len(record.Value))
	default:
		value.reader = r.plain
	}
	return key, value, err
}

// shapeOf adds the columns that a new shape needs. Only the goroutine that reads calls it, so column ids have one author.
func (r *round) shapeOf(key, value datum.Reader) *shape {
	readers := [2]datum.Reader{key, value}
	s := r.shapes[readers]
	if s == nil {
		s = newShape(key, value)
		r.shapes[readers] = s
		if evolved := r.days.layout.Schema.Evolve(s.typ); evolved != r.days.layout.Schema {
			r.days.layout = datafile.NewLayout(evolved)
		}
	}
	return s
}

// timestampOf returns the append time for a record whose own timestamp is missing, or is beyond what engines can show.
func (r *round) timestampOf(ctx context.Context, c *cursor, record *kgo.Record) (int64, error) {
	if ms := recordtime.Millis(record); ms > 0 && ms <= datum.MaxMicros/1000 {
		return ms, nil
	}
	if record.Offset < c.appendedBelow {
		return c.appendedAt, nil
	}
	response, err := r.Plane.FindBatches(ctx, &ops.FindBatchesRequest{
		Requests:      []ops.FindBatches{{TopicID: r.Table.TopicID, Partition: c.Partition, StartingOffset: record.Offset}},
		FetchMaxBytes: 1, MaxBatchesPerPartition: 1, Inline: true,
	}, api.Stale())
	if err != nil {
		return 0, err
	}
	found := response.Responses[0]
	if len(found.Batches) == 0 {
		return 0, fmt.Errorf("the append time of offset %d of partition %d is unknown: %s", record.Offset, c.Partition, found.Error)
	}
	c.appendedBelow = found.Batches[0].LastOffset + 1
	c.appendedAt = found.Batches[0].LogAppendTimestamp
	return c.appendedAt, nil
}
