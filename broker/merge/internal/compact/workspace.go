package compact

import (
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/broker/merge/internal/latest"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/storeio/scratchkey"
)

// workspace is what the passes that were begun together share. They run one after the other, on one goroutine. Its memory
// lies outside Go's heap, is resident only where it is touched, and is returned when they end.
type workspace struct {
	*Compactor
	totals   *Totals
	memory   []byte
	source   source
	index    *latest.Index
	scratch  scratch
	unpacker recordbatch.Unpacker
	output   output
}

func (c *Compactor) newWorkspace(begunAt uint64, totals *Totals) (w *workspace, err error) {
	table := int(c.config.MemoryBytes)
	windows := windowsAtOnce * int(c.sizes.window)
	w = &workspace{Compactor: c, totals: totals, scratch: scratch{Compactor: c}}
	if w.memory, err = rewrite.Allocate(table + windows + c.sizes.object + 2*c.sizes.row); err != nil {
		return nil, fmt.Errorf("allocating memory for compaction: %w", err)
	}
	w.index = latest.New(w.memory[:table:table], &w.scratch)
	w.source = source{Compactor: c, minIndex: begunAt, memory: w.memory[table : table+windows]}
	w.output = newOutput(c, totals, w.memory[table+windows:])
	return w, nil
}

// release must not be called before the output has finished.
func (w *workspace) release() { rewrite.Free(w.memory) }

// run carries out the passes. One that is lost does not affect the others.
func (w *workspace) run(ctx context.Context, passes []*pass) error {
	passes, err := w.source.preload(ctx, passes)
	for i := 0; i < len(passes) && err == nil; i++ {
		p := passes[i]
		if err = p.run(ctx); err != nil {
			w.output.abandon()
		}
		w.scratch.clear(ctx)
		if errors.Is(err, errPassLost) {
			w.worker.Logger.Debug("a compaction pass is postponed", "topic_id", p.TopicID, "partition", p.Partition, "reason", err)
			err = nil
		}
	}
	return err
}

// scratch stores the keys that do not fit into memory in temporary objects, which are never committed.
type scratch struct {
	*Compactor
	written []string
}

// Put implements latest.Scratch. The index calls it from one goroutine.
func (s *scratch) Put(ctx context.Context, content []byte) (string, error) {
	key := s.swapper.NextKey() + scratchkey.Suffix
	s.written = append(s.written, key)
	s.metrics.spilled.Add(float64(len(content)))
	return key, s.put(ctx, key, content)
}

// ReadAt implements latest.Scratch.
func (s *scratch) ReadAt(ctx context.Context, key string, offset int64, into []byte) error {
	err := s.transfer.ReadAt(ctx, key, offset, into)
	if err != nil {
		return fmt.Errorf("reading the keys of a compaction pass: %w", err)
	}
	return s.awaitRateLimit(ctx, int64(len(into)))
}

func (s *scratch) clear(ctx context.Context) {
	if len(s.written) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rewrite.DiscardTimeout)
	defer cancel()
	for i, err := range s.objects.Delete(ctx, s.written) {
		if err != nil {
			s.logLimiter.Say("scratch", func() { s.swapper.WarnOfOrphan(s.written[i], err) })
		}
	}
	s.written = nil
}

// put stores an object within the compactor's rate.
func (c *Compactor) put(ctx context.Context, key string, content []byte) error {
	if err := c.awaitRateLimit(ctx, int64(len(content))); err != nil {
		return err
	}
	c.metrics.puts.Inc()
	var body rewrite.Body
	body.Append(0, content)
	return c.transfer.Put(ctx, key, &body, int64(len(content)))
}

// awaitRateLimit blocks until Config.MaxBytesPerSecond allows all earlier bytes, and charges these bytes.
func (c *Compactor) awaitRateLimit(ctx context.Context, bytes int64) error {
	pause, _ := c.limiter.Reserve(c.worker.Clock.Now(), bytes)
	if pause == 0 {
		return ctx.Err()
	}
	return sleep.By(ctx, c.worker.Clock, pause)
}
