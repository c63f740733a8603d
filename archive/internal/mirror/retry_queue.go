package mirror

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
)

// maxRetriedLosses limits how many lost objects are remembered and retried before the next sweep, which retries all lost objects.
const maxRetriedLosses = 1000

// losses lists what a transfer could not copy.
type losses struct {
	count int64
	needs []walk.Need // the first maxRetriedLosses of the lost objects
	// partial lists the table versions whose files could not all be enumerated.
	partial []walk.Version
}

func (l *losses) isEmpty() bool { return l.count == 0 && len(l.partial) == 0 }

// retryQueue holds losses to retry, because they may be temporary: a 404 may have been false, an encryption key may become available again,
// and an object may leave an archive storage class.
type retryQueue struct {
	losses
	// pause doubles with each attempt, so that a real loss costs few requests.
	pause   time.Duration
	triedAt time.Time
}

// add queues more losses, up to maxRetriedLosses objects and as many table versions, and resets the pause before the next retry.
func (l *retryQueue) add(more losses) {
	if more.isEmpty() {
		return
	}
	l.needs = append(l.needs, more.needs[:min(len(more.needs), maxRetriedLosses-len(l.needs))]...)
	l.partial = append(l.partial, more.partial[:min(len(more.partial), maxRetriedLosses-len(l.partial))]...)
	l.count = int64(len(l.needs))
	l.pause = 0
	l.triedAt = time.Now()
}

// retryLosses tries again to copy the objects that the source could not serve earlier. The pause between retries doubles. Retries end once
// the pause would reach the interval between sweeps, because sweeps retry the objects too.
func (m *mirror) retryLosses(ctx context.Context) error {
	l := &m.retryQueue
	pause := max(l.pause, m.reviewInterval())
	if l.isEmpty() || time.Since(l.triedAt) < pause {
		return nil
	}
	t := m.newTransfer(ctx, walk.NewListing())
	// A data object copied despite being corrupt is already in the target, and is not downloaded again.
	for _, n := range l.needs {
		// Skip table metadata files and manifests if incompletely read table versions are retried below, because walking the versions
		// visits these files.
		isReachedByVersion := n.ListsFiles() && len(l.partial) > 0
		if !isReachedByVersion {
			_ = t.AddObject(n) // wait returns the cause
		}
	}
	for _, v := range l.partial {
		_ = t.AddVersion(v)
	}
	still, err := t.wait()
	if err != nil {
		return err
	}
	m.metrics.lost.update(l.needs, t.present, still)
	if copied := t.copied.Load(); copied > 0 {
		m.Logger.Info("copied objects that the source could not serve earlier", "objects", copied)
	}
	*l = retryQueue{}
	if 2*pause < m.Window/sweepsPerWindow {
		l.add(still)
		l.pause = 2 * pause
	}
	return nil
}
