package merge

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/ops"
)

// uploads has the object that is being filled, while the one before is put and swapped.
type uploads struct {
	*Compactor
	totals *CompactTotals
	halves [2][]byte

	body    []byte // begins in halves[0], which a huge batch may outgrow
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
	totals CompactTotals
	err    error
}

func newUploads(c *Compactor, totals *CompactTotals, memory []byte) uploads {
	half := len(memory) / 2
	u := uploads{Compactor: c, totals: totals, halves: [2][]byte{memory[:0:half], memory[half:half]}}
	u.next()
	return u
}

func (u *uploads) next() {
	u.halves[0], u.halves[1] = u.halves[1], u.halves[0]
	u.body, u.request, u.items = u.halves[0], &ops.CompactBatchesRequest{UploaderBrokerID: none}, nil
}

// ensure begins another object unless this one has room for a batch of a size.
func (u *uploads) ensure(ctx context.Context, bytes int) error {
	if len(u.request.Batches) < u.sizes.items && len(u.body)+bytes <= u.sizes.object {
		return nil
	}
	return u.send(ctx)
}

// send starts the upload, once the one before has ended: swaps must be in order. If that has failed, this one is dropped.
func (u *uploads) send(ctx context.Context) error {
	err := u.await()
	if err == nil && len(u.request.Batches) > 0 {
		u.request.ObjectKey, u.request.FileSize, u.inFlight = u.nextKey(), int64(len(u.body)), make(chan uploaded, 1)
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
	t, more := u.totals, result.totals
	t.Passes, t.Removed, t.Objects, t.Bytes = t.Passes+more.Passes, t.Removed+more.Removed, t.Objects+more.Objects, t.Bytes+more.Bytes
	return result.err
}

// finish sends what is left, and waits for it.
func (u *uploads) finish(ctx context.Context) error {
	if err := u.send(ctx); err != nil {
		return err
	}
	return u.await()
}

// upload puts an object and has it swapped. It deletes the object if no row lies in it.
func (c *Compactor) upload(ctx context.Context, r *ops.CompactBatchesRequest, body []byte, items []swapItem) (t CompactTotals, err error) {
	if len(body) > 0 {
		defer func() {
			if t.Objects == 0 {
				c.discard(ctx, r.ObjectKey)
			}
		}()
		if err := c.put(ctx, r.ObjectKey, body); err != nil {
			return t, err
		}
	}
	answer, err := untilKnown(ctx, &c.swapper, func() (*ops.CompactBatchesResponse, error) { return c.keeper.CompactBatches(ctx, r) })
	if err != nil {
		return t, fmt.Errorf("swapping compacted batches: %w", err)
	}
	for i, b := range r.Batches {
		if answer.Batches[i].Error != ops.None {
			items[i].pass.lost.Store(true)
			c.metrics.refused.Inc()
			continue
		}
		if t.Removed += items[i].removed; b.Last {
			t.Passes++
		}
		if b.ByteOffset != none && b.ByteSize > 0 {
			t.Objects, t.Bytes = 1, r.FileSize
		}
	}
	c.metrics.add(t)
	return t, nil
}
