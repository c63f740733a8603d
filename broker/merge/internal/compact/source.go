package compact

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// windowsAtOnce are in memory: one is filtered while the others are read.
	windowsAtOnce = 4
	// windowRows bounds the rows of a window.
	windowRows = 10_000
)

var errForeign = errors.New("the object was not written by a cpnode broker")

// source reads the rows of logs for compaction.
type source struct {
	*Compactor
	minIndex uint64 // of the log: the passes have begun
	memory   []byte // for windowsAtOnce
}

// window is consecutive rows of a log, with what one view of the state says about their records.
type window struct {
	rows     []*sourceRow
	bytes    int64 // of those that are read from objects
	logStart int64
	epochs   store.LeaderEpochs
	aborted  map[int64][]store.Abort // by producer, in order
}

// sourceRow is a row with its offsets, from base up to end.
type sourceRow struct {
	rewrite.Row
	base, end int64
	key       string
	inline    bool
}

func (w *window) end() int64 { return w.rows[len(w.rows)-1].end }

// isAborted reports whether a batch belongs to an aborted transaction. It must not be a control batch.
func (w *window) isAborted(b sourceBatch) bool {
	if !b.OfTransaction() {
		return false
	}
	aborts := w.aborted[b.ProducerID()]
	i := sort.Search(len(aborts), func(i int) bool { return aborts[i].LastOffset >= b.base })
	return i < len(aborts) && aborts[i].FirstOffset <= b.base
}

// sourceBatch is a record batch with its offsets, from base up to end.
type sourceBatch struct {
	recordbatch.Batch
	base, end int64
}

// batches yields the record batches of a valid row that overlap a range of offsets. The lowest unread offset, from which a
// pass indexes, may be inside a batch that a later worker has joined.
func (r *sourceRow) batches(from, to int64) iter.Seq[sourceBatch] {
	return func(yield func(sourceBatch) bool) {
		for b, rest := (sourceBatch{end: r.base}), r.Content; len(rest) > 0 && b.end < to; {
			b.Batch, rest, _ = recordbatch.Cut(rest)
			b.base = b.end
			b.end += int64(b.LastDelta()) + 1
			if b.end > from && !yield(b) {
				return
			}
		}
	}
}

// preload reads the logs that fit into memory together, each once for its whole pass. It returns the passes with those
// first: the others need the memory.
func (s *source) preload(ctx context.Context, passes []*pass) (loaded []*pass, err error) {
	var others []*pass
	var windows []*window
	room := int64(len(s.memory))
	for _, p := range passes {
		w, err := s.list(ctx, p, offsetRange{p.Position, p.EndOffset}, room, false)
		switch {
		case err != nil && !errors.Is(err, errPassLost):
			return nil, err
		case err != nil || w.end() < p.EndOffset || w.bytes > room:
			others = append(others, p)
		default:
			room -= w.bytes
			windows = append(windows, w)
			loaded = append(loaded, p)
			p.loaded = w
		}
	}
	if err := s.read(ctx, windows, s.memory); err != nil {
		return nil, err
	}
	for _, p := range loaded {
		if p.loaded.missesObject() { // scan finds out why
			others = append(others, p)
			p.loaded = nil
		}
	}
	return append(slices.DeleteFunc(loaded, func(p *pass) bool { return p.loaded == nil }), others...), nil
}

func (w *window) missesObject() bool {
	return slices.ContainsFunc(w.rows, func(r *sourceRow) bool { return errors.Is(r.Damage, objectstore.ErrNotFound) })
}

// rowFunc receives a row and the offset to continue from: merging may have joined the row with one that was already
// processed.
type rowFunc func(w *window, r *sourceRow, from int64) error

var errMissing = errors.New("an object is missing")

// scan calls fn with each row that has offsets of a range. An object that is gone may have been merged since, so it
// counts as lost only if the leader lists it too.
func (s *source) scan(ctx context.Context, p *pass, left offsetRange, fn rowFunc) error {
	if p.loaded != nil {
		return p.loaded.each(ctx, p, &left, fn)
	}
	err := s.stream(ctx, p, left, false, func(w *window) error {
		if w.missesObject() {
			return errMissing
		}
		return w.each(ctx, p, &left, fn)
	})
	if !errors.Is(err, errMissing) {
		return err
	}
	return s.stream(ctx, p, left, true, func(w *window) error { return w.each(ctx, p, &left, fn) })
}

// each calls fn with the window's rows that overlap left, and advances left past them.
func (w *window) each(ctx context.Context, p *pass, left *offsetRange, fn rowFunc) error {
	for _, r := range w.rows {
		if p.lost.Load() {
			return fmt.Errorf("%w: the control plane has rejected it", errPassLost)
		}
		if max(r.base, left.from) < min(r.end, left.to) {
			if err := fn(w, r, left.from); err != nil {
				return err
			}
			left.from = r.end
		}
	}
	return ctx.Err()
}

// pendingWindow is a window whose GETs are under way.
type pendingWindow struct {
	*window
	done chan struct{}
	err  error
}

// stream calls fn with the windows of a range in order, while the next ones are read.
func (s *source) stream(ctx context.Context, p *pass, left offsetRange, fromLeader bool, fn func(*window) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var queue []*pendingWindow
	defer func() {
		cancel()
		for _, r := range queue {
			<-r.done
		}
	}()
	for n := int64(0); left.from < left.to || len(queue) > 0; {
		for ; left.from < left.to && len(queue) < windowsAtOnce; n++ {
			w, err := s.list(ctx, p, left, s.sizes.window, fromLeader)
			if err != nil {
				return err
			}
			memory := s.memory[n%windowsAtOnce*s.sizes.window:][:s.sizes.window]
			if w.bytes > s.sizes.window { // a single row
				memory = make([]byte, w.bytes)
			}
			r := &pendingWindow{window: w, done: make(chan struct{})}
			go func() {
				defer close(r.done)
				r.err = s.read(ctx, []*window{w}, memory)
			}()
			left.from = w.end()
			queue = append(queue, r)
		}
		next := queue[0]
		queue = queue[1:]
		<-next.done
		if next.err != nil {
			return next.err
		}
		if err := fn(next.window); err != nil {
			return err
		}
	}
	return nil
}

// list returns a window from the start of a range: its first row, and more of them up to a size.
func (s *source) list(ctx context.Context, p *pass, of offsetRange, bytes int64, fromLeader bool) (*window, error) {
	r := &ops.FindBatchesRequest{
		Requests: []ops.FindBatches{{
			TopicID: p.TopicID, Partition: p.Partition, StartingOffset: of.from, MaxPartitionFetchBytes: int32(bytes),
		}},
		FetchMaxBytes: int32(bytes), MaxBatchesPerPartition: windowRows, Inline: true, ReadCommitted: true,
	}
	opts := []api.Option{api.Stale(), api.MinIndex(s.minIndex)}
	if fromLeader {
		opts = nil
	}
	for again := true; ; again = false {
		response, err := s.plane.FindBatches(ctx, r, opts...)
		if err != nil {
			return nil, fmt.Errorf("finding batches to compact: %w", err)
		}
		found := &response.Responses[0]
		if again && found.Error == ops.OffsetOutOfRange && found.LogStartOffset > of.from {
			r.Requests[0].StartingOffset = found.LogStartOffset
			continue
		}
		if len(found.Batches) == 0 || found.Batches[0].BaseOffset >= of.to {
			return nil, fmt.Errorf("%w: its records were deleted", errPassLost)
		}
		return s.windowOf(found, of.to, bytes), nil
	}
}

func (s *source) windowOf(found *ops.FoundBatches, to, bytes int64) *window {
	w := &window{logStart: found.LogStartOffset, epochs: found.LeaderEpochs, aborted: map[int64][]store.Abort{}}
	for _, a := range found.Aborted {
		w.aborted[a.ProducerID] = append(w.aborted[a.ProducerID], a)
	}
	prefix := s.prefix()
	foreign := map[string]bool{"": false} // markers have no key
	for i := range found.Batches {
		b := &found.Batches[i]
		if b.BaseOffset >= to || (i > 0 && b.ByteSize > bytes-w.bytes) {
			break
		}
		r := &sourceRow{base: b.BaseOffset, end: b.LastOffset + 1, key: b.ObjectKey, inline: len(b.Bytes) > 0}
		r.BatchToMerge = &ops.BatchToMerge{ByteOffset: b.ByteOffset, ByteSize: b.ByteSize, Offsets: r.end - r.base,
			LogAppendTimestamp: b.LogAppendTimestamp, TimestampType: b.TimestampType}
		if _, known := foreign[r.key]; !known {
			foreign[r.key] = !rewrite.HoldsRecords(r.key, prefix)
		}
		switch {
		case foreign[r.key]:
			r.Damage = fmt.Errorf("%q: %w", r.key, errForeign)
		case r.inline:
			r.Content = []byte(b.Bytes)
			r.Damage = r.Convert()
		default:
			w.bytes += r.ByteSize
		}
		w.rows = append(w.rows, r)
	}
	return w
}

// read gives the rows of the windows their content or their damage. They must fit into memory.
func (s *source) read(ctx context.Context, windows []*window, memory []byte) error {
	var rows []*rewrite.Row
	ids := map[string]int64{}
	keys := map[int64]string{}
	for _, w := range windows {
		for _, r := range w.rows {
			if r.inline || r.Damage != nil {
				continue
			}
			if ids[r.key] == 0 {
				ids[r.key] = int64(len(ids) + 1)
			}
			r.FileID = ids[r.key]
			keys[r.FileID] = r.key
			rows = append(rows, &r.Row)
		}
	}
	// The throughput of one GET is limited, so a window is read with several.
	gets := s.transfer.NewGets(ctx)
	at := int64(0)
	extents := rewrite.PlanExtents(rows, keys, int64(len(memory)), int64(s.sizes.row))
	for i := 0; i < len(extents) && gets.Start(&extents[i], memory[at:at+extents[i].Size()]); i++ {
		at += extents[i].Size()
	}
	if err := gets.Wait(); err != nil {
		return fmt.Errorf("reading records to compact: %w", err)
	}
	return s.awaitRateLimit(ctx, at)
}
