package read

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// rowsPerLookup is divided among the partitions of a lookup, within the next two bounds. All partitions then advance
	// through the same few objects, instead of one partition through all objects.
	rowsPerLookup                            = 16_384
	minRowsPerPartition, maxRowsPerPartition = 4, 512
	// maxRowsPerLookup bounds a lookup of very many partitions. The later ones get only their offsets, and rows in a later fetch.
	maxRowsPerLookup = 4 * rowsPerLookup
	// maxRows bounds the rows that all waiting fetches hold, at about 64 MiB. Each lookup may take minRowsPerLookup regardless.
	maxRows, minRowsPerLookup = 4 * maxRowsPerLookup, 128
	// minPartitionsPerQuery partitions go into one query, however few rows the lookup may still take.
	minPartitionsPerQuery = 32
)

// cursor is a position in a log, and what was found there.
type cursor struct {
	log       ops.LogRef
	offset    int64
	maxBytes  int // the most that a response takes from it
	isolation isolation
	unsealed  bool // the log is a copy, whose source may have records beyond its end
	inTrash   bool // the topic is in the trash; only the converter of tables resolves such a topic

	code                    int16
	highWatermark, logStart int64
	epochs                  store.LeaderEpochs
	rows                    []row
	transactions
}

// row is consecutive record batches of a partition, in an object or inline.
type row struct {
	*ops.FoundBatch
	span *span // that holds it; nil for an inline row, and before a plan
}

func (c *cursor) fail(code int16) {
	c.code = code
	c.highWatermark = -1
	c.logStart = -1
	c.rows = nil
	c.transactions = transactions{lastStable: -1}
}

// awaitsCopy reports whether the offset is valid, but not copied yet.
func (c *cursor) awaitsCopy() bool { return c.unsealed && c.offset > c.highWatermark }

// hasMore reports whether there are readable records after the rows.
func (c *cursor) hasMore() bool {
	return len(c.rows) > 0 && c.rows[len(c.rows)-1].LastOffset+1 < c.end()
}

// available estimates the readable bytes in the rows. It interpolates, since only the content tells where in a row an offset lies.
func (c *cursor) available() (bytes int64) {
	for _, r := range c.rows {
		bytes += r.bytesBetween(c.offset, c.end())
	}
	return bytes
}

func (r row) bytesBetween(offset, end int64) int64 {
	size := min(r.ByteSize, maxRowBytes) // so that no sum overflows
	if offset <= r.BaseOffset && end > r.LastOffset {
		return size
	}
	records := min(r.LastOffset+1, end) - max(r.BaseOffset, offset)
	return 1 + int64(float64(size-1)*float64(records)/float64(r.LastOffset-r.BaseOffset+1))
}

// rowLimits bounds the rows that a lookup returns for each partition.
type rowLimits struct {
	rows  int
	bytes int64 // beyond what a response takes
	total int   // rows of all partitions
}

// rowLimitsFor allows a quarter of the free rows, so many consumers get smaller lookups, but none is blocked.
func (r *Reader) rowLimitsFor(partitions int, aheadBytes int64) rowLimits {
	total := int(max((maxRows-r.rows.Load())/4, minRowsPerLookup))
	rows := min(max(rowsPerLookup/partitions, minRowsPerPartition), maxRowsPerPartition, max(total/partitions, 1))
	return rowLimits{rows, aheadBytes / int64(partitions), total}
}

// find looks up the rows of cursors: enough for a response, and aheadBytes more for all of them together.
func (r *Reader) find(ctx context.Context, cursors []*cursor, aheadBytes int64) {
	if len(cursors) == 0 {
		return
	}
	d := r.rowLimitsFor(len(cursors), aheadBytes)
	most := int64(min(d.total, d.rows*len(cursors)))
	r.rows.Add(most) // until the caller counts those that were found
	defer r.rows.Add(-most)
	r.findStale(ctx, cursors, d)
	// If only a few partitions are behind, an equal share would slow them down. They get a second lookup of their own.
	if behind := filter(cursors, (*cursor).hasMore); len(behind) > 0 && len(behind) <= len(cursors)/4 {
		r.findStale(ctx, behind, r.rowLimitsFor(len(behind), aheadBytes))
	}
}

// findStale asks this node's state. That may lag, so a client is told that a topic or an offset does not exist only after a
// linearizable read.
func (r *Reader) findStale(ctx context.Context, cursors []*cursor, d rowLimits) {
	r.query(ctx, cursors, d, api.Stale())
	r.query(ctx, filter(cursors, func(c *cursor) bool { return c.code != 0 && c.code != kerr.NotLeaderForPartition.Code }), d)
}

// query is linearizable without options. The cursors all have the same isolation.
func (r *Reader) query(ctx context.Context, cursors []*cursor, d rowLimits, options ...api.Option) {
	found := 0
	for len(cursors) > 0 {
		some := cursors[:min(len(cursors), r.config.Limits.Items)]
		if found < d.total && len(options) > 0 { // a stale query costs no round trip
			some = some[:min(len(some), max((d.total-found)/d.rows, minPartitionsPerQuery))]
		}
		cursors = cursors[len(some):]
		// Only a stale read asks for Objects, which spares the leader that work.
		request := &ops.FindBatchesRequest{Requests: make([]ops.FindBatches, len(some)), MaxBatchesPerPartition: int64(d.rows),
			Inline: true, Objects: len(options) > 0}
		if level := some[0].isolation; level != noIsolation {
			request.LastStable = true
			request.ReadCommitted = level == readCommitted
		}
		if found < d.total {
			request.FetchMaxBytes = math.MaxInt32
		}
		for i, c := range some {
			request.InTrash = request.InTrash || c.inTrash
			request.Requests[i] = ops.FindBatches{TopicID: c.log.TopicID, Partition: c.log.Partition, StartingOffset: c.offset,
				MaxPartitionFetchBytes: int32(min(max(int64(c.maxBytes), 1)+d.bytes, math.MaxInt32))}
		}
		response, err := r.findBatches(ctx, request, options)
		for i, c := range some {
			if err != nil {
				c.fail(kerr.NotLeaderForPartition.Code) // the client refreshes its metadata, and retries
				continue
			}
			c.set(&response.Responses[i], request.LastStable)
			found += len(c.rows)
		}
	}
}

// findBatches serves the stale lookups of fetches from the tails. Only fetches ask for the last stable offset.
func (r *Reader) findBatches(ctx context.Context, request *ops.FindBatchesRequest, options []api.Option) (*ops.FindBatchesResponse, error) {
	isLiveFetch := request.LastStable && request.FetchMaxBytes > 0 && !request.InTrash
	if r.tails != nil && len(options) > 0 && isLiveFetch {
		return r.tails.find(ctx, request)
	}
	return r.plane.FindBatches(ctx, request, options...)
}

func (c *cursor) set(found *ops.FoundBatches, withTransactions bool) {
	c.code = errcode.Of(found.Error)
	c.highWatermark = found.HighWatermark
	c.logStart = found.LogStartOffset
	if found.Error == ops.OffsetOutOfRange && c.awaitsCopy() {
		c.code = 0
	}
	c.transactions = transactionsOf(found, withTransactions)
	c.epochs = found.LeaderEpochs
	c.rows = make([]row, len(found.Batches))
	for i := range c.rows {
		c.rows[i].FoundBatch = &found.Batches[i]
	}
}

func filter[T any](all []T, keep func(T) bool) (some []T) {
	for _, one := range all {
		if keep(one) {
			some = append(some, one)
		}
	}
	return some
}
