package write

import (
	"bytes"
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/backoff"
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

var putBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}

// put tries until ctx ends: a store that is slow, busy or unavailable for a while costs time only.
func (p *uploader) put(ctx context.Context, key string, body []byte) error {
	for retry := 0; ; retry++ {
		_, err := hedge.Do(ctx, p.hedger, int64(len(body)), func(ctx context.Context) (struct{}, error) {
			return struct{}{}, p.objects.Put(ctx, key, bytes.NewReader(body), int64(len(body)))
		})
		if err == nil {
			return nil
		}
		p.logger.Debug("kafka: an object upload failed", "object", key, "error", err)
		if putBackoff.Wait(ctx, retry) != nil {
			return err
		}
	}
}
