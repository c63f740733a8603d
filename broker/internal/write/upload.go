package write

import (
	"bytes"
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/purger/objectstore"
)

// uploader writes objects. Now and then a store takes seconds for one, and all records behind it
// wait: such a put is sent a second time beside the first, under the same key.
type uploader struct {
	objects objectstore.Store
	logger  *slog.Logger
	metrics *metrics
	latency *hedge.Latency
}

const (
	// slowFactor times what is usual is slow: few puts are sent twice.
	slowFactor = 4
	leastSlow  = 50 * time.Millisecond
	// firstUsual is what is taken for usual before the first put.
	firstUsual = 250 * time.Millisecond
)

func newUploader(objects objectstore.Store, logger *slog.Logger, m *metrics) *uploader {
	return &uploader{objects: objects, logger: logger, metrics: m, latency: hedge.NewLatency(firstUsual)}
}

// put tries until ctx ends: a store that is slow, busy or unavailable for a while costs time only.
func (p *uploader) put(ctx context.Context, key string, body []byte) error {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		err := p.hedged(ctx, key, body)
		if err == nil {
			return nil
		}
		p.logger.Debug("kafka: a put failed", "object", key, "error", err)
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}

// hedged is one put, and a second one if that is slow.
func (p *uploader) hedged(ctx context.Context, key string, body []byte) error {
	count := func() bool {
		p.metrics.hedged.Inc()
		return true
	}
	_, err := hedge.Do(ctx, max(slowFactor*p.latency.Usual(), leastSlow), count, func(ctx context.Context) (struct{}, error) {
		began := time.Now()
		err := p.objects.Put(ctx, key, bytes.NewReader(body), int64(len(body)))
		if err == nil {
			p.latency.Observe(time.Since(began))
		}
		return struct{}{}, err
	})
	return err
}
