package write

import (
	"bytes"
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// uploader writes objects. Now and then a store takes seconds for one, and all records behind it
// wait: such a put is sent a second time beside the first, under the same key.
type uploader struct {
	objects objectstore.Store
	logger  *slog.Logger
	hedger  *hedge.Hedger
}

// putLatency is what S3 takes for a small object.
const putLatency = 100 * time.Millisecond

func newUploader(objects objectstore.Store, logger *slog.Logger, m *metrics) *uploader {
	return &uploader{objects: objects, logger: logger, hedger: hedge.New(putLatency, m.hedged)}
}

// put tries until ctx ends: a store that is slow, busy or unavailable for a while costs time only.
func (p *uploader) put(ctx context.Context, key string, body []byte) error {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		_, err := hedge.Do(ctx, p.hedger, int64(len(body)), func(ctx context.Context) (struct{}, error) {
			return struct{}{}, p.objects.Put(ctx, key, bytes.NewReader(body), int64(len(body)))
		})
		if err == nil {
			return nil
		}
		p.logger.Debug("kafka: an object upload failed", "object", key, "error", err)
		if sleep.For(ctx, pause) != nil {
			return err
		}
	}
}
