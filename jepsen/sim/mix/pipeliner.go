package mix

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/kafka"
)

// producePlain is a producer without an id that has several requests in flight. Only the broker keeps its batches in order, whereas
// the control plane would reject those of an idempotent producer that come too early.
//
// Its batches take different paths, which race only while commits are slow. That is a small part of a seed, so it hardly pauses.
func (a *actor) producePlain(ctx context.Context) {
	for a.goesOn(100 * time.Millisecond) {
		a.sendBurst(ctx, a.anyPartition())
	}
}

// sendBurst pipelines batches to one broker. Each is sent once, so it is stored at most once.
func (a *actor) sendBurst(ctx context.Context, p partition) {
	to := a.anyBroker()
	var inFlight sync.WaitGroup
	var producer string
	for i, isLarge := range a.drawBurst() {
		b := a.newPlainBatch(p, isLarge)
		if i == 0 {
			producer = fmt.Sprint("plain-", b.writes[0].id)
		}
		inFlight.Go(func() {
			// A batch that has failed may be stored after those of the next connection. The others must be in order.
			if a.submit(ctx, to, b) != nil {
				return
			}
			a.ledger.update(func() {
				for _, w := range b.writes {
					w.producer = producer
				}
			})
		})
		a.stagger()
	}
	inFlight.Wait()
}

// drawBurst returns for each batch of a burst whether it is large.
func (a *actor) drawBurst() []bool {
	isLarge := make([]bool, 2+a.random.IntN(maxInFlight-1))
	// Inline commits go one at a time. While the log is slow, the second small batch therefore waits at the broker for longer than the
	// upload of a large one behind it takes.
	if a.chance(50) {
		isLarge[len(isLarge)-1] = true
		return isLarge
	}
	for i := range isLarge {
		isLarge[i] = a.chance(30)
	}
	return isLarge
}

// newPlainBatch returns a batch that is large enough for an object under most limits, or else small enough to go inline.
func (a *actor) newPlainBatch(p partition, isLarge bool) *batch {
	drafts := make([]sent, oneOf(a.random, 1, 1, 1, 2))
	for i := range drafts {
		drafts[i] = a.draft(p)
		drafts[i].record.Headers = nil // a draft has ballast by chance
	}
	if isLarge {
		addBallast(drafts[0].record, kafka.LargeBytes)
	}
	return a.batchOf(drafts, -1, -1, -1)
}
