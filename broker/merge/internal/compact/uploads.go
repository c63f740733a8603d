package compact

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
)

// uploads holds the object that is being filled, while the previous one is put and swapped.
type uploads struct {
	*Compactor
	totals *Totals
	// An object begins in startBuffer, and moves to mainBuffer once the previous upload has released that.
	startBuffer, mainBuffer []byte
	inMainBuffer            bool

	body    []byte // a huge batch may outgrow its memory
	request *ops.CompactBatchesRequest
	items   []swapItem

	inFlight chan uploaded // nil without
}

// swapItem belongs to the batch at the same place in the request.
type swapItem struct {
	pass    *pass
	removed int64 // records
}

type uploaded struct {
	totals Totals
	err    error
}

func newUploads(c *Compactor, totals *Totals, memory []byte) uploads {
	u := uploads{Compactor: c, totals: totals, mainBuffer: memory[:0:c.sizes.object], startBuffer: memory[c.sizes.object:c.sizes.object]}
	u.next()
	return u
}

func (u *uploads) next() {
	u.body = u.startBuffer
	u.inMainBuffer = false
	u.request = &ops.CompactBatchesRequest{UploaderBrokerID: rewrite.None}
	u.items = nil
}

// switchBuffer moves the object to mainBuffer. It waits for the previous upload, which frees that memory and keeps the swaps
// in order.
func (u *uploads) switchBuffer() error {
	if u.inMainBuffer {
		return nil
	}
	err := u.await()
	u.body = append(u.mainBuffer, u.body...)
	u.inMainBuffer = true
	return err
}

// ensureRoom begins another object unless this one has room for the given bytes.
func (u *uploads) ensureRoom(ctx context.Context, bytes int) error {
	if len(u.request.Batches) >= u.sizes.items || len(u.body)+bytes > u.sizes.object {
		if err := u.send(ctx); err != nil {
			return err
		}
	}
	if len(u.body)+bytes > cap(u.startBuffer) {
		return u.switchBuffer()
	}
	return nil
}

// send starts the upload. If the one before has failed, this one is dropped.
func (u *uploads) send(ctx context.Context) error {
	err := u.switchBuffer()
	if err == nil && len(u.request.Batches) > 0 {
		u.request.ObjectKey = u.swapper.NextKey()
		u.request.FileSize = int64(len(u.body))
		u.inFlight = make(chan uploaded, 1)
		go func(r *ops.CompactBatchesRequest, body []byte, items []swapItem, done chan<- uploaded) {
			totals, err := u.upload(ctx, r, body, items)
			done <- uploaded{totals, err}
		}(u.request, u.body, u.items, u.inFlight)
	}
	u.next()
	return err
}

func (u *uploads) await() error {
	if u.inFlight == nil {
		return nil
	}
	result := <-u.inFlight
	u.inFlight = nil
	t := u.totals
	more := result.totals
	t.Passes += more.Passes
	t.Removed += more.Removed
	t.Objects += more.Objects
	t.Bytes += more.Bytes
	return result.err
}

// finish sends what is left, and waits for it.
func (u *uploads) finish(ctx context.Context) error {
	if err := u.send(ctx); err != nil {
		return err
	}
	return u.await()
}

// upload puts an object and commits its swap. It deletes the object if no row ends up in it.
func (c *Compactor) upload(ctx context.Context, r *ops.CompactBatchesRequest, body []byte, items []swapItem) (t Totals, err error) {
	if len(body) > 0 {
		defer func() {
			if t.Objects == 0 {
				c.swapper.Discard(ctx, r.ObjectKey)
			}
		}()
		if err := c.put(ctx, r.ObjectKey, body); err != nil {
			return t, err
		}
	}
	response, err := rewrite.RetryUnknownOutcome(ctx, c.swapper, func() (*ops.CompactBatchesResponse, error) {
		return c.plane.CompactBatches(ctx, r)
	})
	if err != nil {
		return t, fmt.Errorf("swapping compacted batches: %w", err)
	}
	for i, b := range r.Batches {
		if response.Batches[i].Error != ops.None {
			items[i].pass.lost.Store(true)
			c.metrics.refused.Inc()
			continue
		}
		t.Removed += items[i].removed
		if b.Last {
			t.Passes++
		}
		if b.ByteOffset != rewrite.None && b.ByteSize > 0 {
			t.Objects = 1
			t.Bytes = r.FileSize
		}
	}
	c.metrics.add(t)
	return t, nil
}
