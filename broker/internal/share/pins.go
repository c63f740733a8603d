package share

import (
	"context"
	"math"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// unpinner removes the pins of the partitions that this broker has forgotten, so that their leaders can claim them.
type unpinner struct {
	holder *Holder
	wake   chan struct{}
	// order keeps a removal, which holds all of it, from overtaking a new claim of the same row and fencing that. It is
	// taken before the holder's lock.
	order *semaphore.Weighted
	// pending needs the holder's lock.
	pending map[ops.SharePartition]struct{}
}

// wholeOrder is the size of unpinner.order, of which each claim holds one.
const wholeOrder = math.MaxInt32

func (u *unpinner) enqueue(key ops.SharePartition) {
	u.pending[key] = struct{}{}
	wake.One(u.wake)
}

func (u *unpinner) run() {
	ctx := u.holder.ctx
	for wake.Wait(ctx, u.wake) == nil {
		if u.send() != nil {
			_ = sleep.For(ctx, retryAfter) // the loop ends with ctx
		}
	}
}

// send removes some pins. A row that refuses has none of this broker.
func (u *unpinner) send() error {
	h := u.holder
	if err := u.order.Acquire(h.ctx, wholeOrder); err != nil {
		return err
	}
	defer u.order.Release(wholeOrder)
	request := u.take()
	if len(request.Partitions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(h.ctx, checkTimeout)
	defer cancel()
	_, err := h.plane.ClaimSharePartitions(ctx, request)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && h.self == (identity{true, request.BrokerID, request.BrokerEpoch}) {
		for _, p := range request.Partitions {
			u.enqueue(p.SharePartition)
		}
	}
	return err
}

func (u *unpinner) take() *ops.ClaimSharePartitionsRequest {
	h := u.holder
	h.mu.Lock()
	defer h.mu.Unlock()
	request := &ops.ClaimSharePartitionsRequest{BrokerID: h.self.id, BrokerEpoch: h.self.epoch}
	for key := range u.pending {
		if len(request.Partitions) == min(maxWriteRows, h.config.Limits.Items) {
			wake.One(u.wake)
			break
		}
		request.Partitions = append(request.Partitions, ops.ClaimSharePartition{SharePartition: key, StartOffset: unknownOffset})
		delete(u.pending, key)
	}
	return request
}
