package mirror

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const progressInterval = 10 * time.Second

// tally is a walk.Collector that counts the data objects missing from the target. Table files are omitted, because they are known only
// after the manifests are read.
type tally struct {
	present        *walk.Listing
	objects, bytes int64
}

func (t *tally) AddObject(o walk.Need) error {
	if !t.present.Has(o) {
		t.objects++
		t.bytes += o.Size
	}
	return nil
}

func (*tally) AddVersion(walk.Version) error { return nil }

// showProgress periodically logs the progress of a transfer toward total, and updates the metric of pending bytes, until the returned
// function is called.
func (m *sides) showProgress(t *transfer, total *tally) (end func()) {
	ctx, cancel := context.WithCancel(t.parent)
	var showing sync.WaitGroup
	show := func() {
		m.metrics.pendingBytes.Store(total.bytes - t.doneBytes.Load())
		m.Logger.Info("copying", "objects_done", t.doneObjects.Load(), "objects", total.objects,
			"bytes_done", t.doneBytes.Load(), "bytes", total.bytes)
	}
	if total.objects > 0 {
		show()
	}
	showing.Go(func() {
		for sleep.For(ctx, progressInterval) == nil {
			show()
		}
	})
	return func() {
		cancel()
		showing.Wait()
		m.metrics.pendingBytes.Store(total.bytes - t.doneBytes.Load())
	}
}
