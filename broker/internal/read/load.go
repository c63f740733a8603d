package read

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/storeio/downlink"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// getLatency is the typical latency of a small GET on S3.
	getLatency = 30 * time.Millisecond
	// The timeout counts from the last progress, and doubles with each try. All tries take about a minute.
	tries        = 5
	firstTimeout = 2 * time.Second
	// suspectAfter is the number of failed tries after which the object is reported, so that its repair need not wait for the last try.
	suspectAfter = 3
)

var getBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: time.Second}

// loader reads ranges of objects from the store.
type loader struct {
	objects  objectstore.Store
	metrics  *metrics
	hedger   *hedge.Hedger
	archived archivedObjects
	link     *downlink.Link
	suspects *suspect.Queue
}

func newLoader(objects objectstore.Store, m *metrics) *loader {
	l := &loader{objects: objects, metrics: m, hedger: hedge.New(getLatency, m.hedged), link: downlink.Of(objects)}
	l.suspects = suspect.Of(objects)
	l.hedger.IsPaused = l.link.IsBusy
	return l
}

// load returns exactly the range, or an error after all tries.
func (l *loader) load(ctx context.Context, key string, from, size int64) (*buffers.Buffer, error) {
	if err := l.archived.refusal(key); err != nil {
		return nil, err
	}
	began := time.Now()
	defer func() { l.metrics.getTime.Observe(time.Since(began).Seconds()) }()
	for try := 0; ; try++ {
		content, err := l.hedged(ctx, key, from, size, firstTimeout<<try)
		if err != nil && try+1 == suspectAfter && ctx.Err() == nil {
			l.suspects.Add(key)
		}
		if objectstore.CauseOf(err) == objectstore.CauseArchived {
			l.archived.add(key, err)
			return nil, err
		}
		// Objects do not grow, so one that is short twice stays short.
		final := errors.Is(err, objectstore.ErrNotFound) || (errors.Is(err, objectstore.ErrShort) && try > 0)
		if err == nil || final || try == tries-1 || getBackoff.Wait(ctx, try) != nil {
			return content, err
		}
	}
}

func (l *loader) hedged(ctx context.Context, key string, from, size int64, timeout time.Duration) (*buffers.Buffer, error) {
	ctx, cancel := storestall.WithIdleTimeout(ctx, max(timeout, 2*l.hedger.Delay(size)))
	defer cancel()
	return hedge.Do(ctx, l.hedger, size, func(ctx context.Context) (*buffers.Buffer, error) {
		l.metrics.gets.Inc()
		content := buffers.New(int(size))
		err := objectstore.ReadRange(ctx, l.objects, key, from, content.Bytes())
		if err == nil {
			l.metrics.getBytes.Add(float64(size))
			return content, nil
		}
		content.Release()
		if !errors.Is(ctx.Err(), context.Canceled) { // else the other request has won
			l.metrics.getFails.Inc()
		}
		return nil, err
	})
}
