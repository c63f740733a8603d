package write

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/objectstore"
)

// uploader uploads objects. An object store occasionally takes seconds for one PUT, and all later records wait. A slow PUT is therefore
// hedged with a second PUT of the same key, unless the object store is already the bottleneck.
type uploader struct {
	objects objectstore.Store
	logger  *slog.Logger
	hedger  *hedge.Hedger
	window  *window
}

// putLatency is the typical latency of a small PUT on S3.
const putLatency = 100 * time.Millisecond

func newUploader(objects objectstore.Store, logger *slog.Logger, m *metrics) *uploader {
	return &uploader{objects: objects, logger: logger, hedger: hedge.New(putLatency, m.hedged), window: newWindow()}
}

var putBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}

// put uploads an object, and retries until ctx ends, so an object store that is slow, throttling or briefly unavailable only adds latency.
// On return, put releases the object's place in the upload window.
func (p *uploader) put(ctx context.Context, place *upload, key string, body *buffers.Chain) error {
	defer p.window.leave(place)
	send := func(ctx context.Context) (struct{}, error) {
		return struct{}{}, p.objects.Put(ctx, key, body.NewReader(), body.Size())
	}
	for retry := 0; ; retry++ {
		err := p.window.try(ctx, place, func(ctx context.Context, congested bool) (err error) {
			// A hedged request would add to the load of an object store that is already the bottleneck.
			if congested {
				_, err = send(ctx)
			} else {
				_, err = hedge.Do(ctx, p.hedger, body.Size(), send)
			}
			return err
		})
		// errBacklog means that the upload waited too long for the upload window to finish in time, so a retry is pointless.
		if err == nil || errors.Is(err, errBacklog) {
			return err
		}
		p.logger.Debug("kafka: an object upload failed", "object", key, "error", err)
		if putBackoff.Wait(ctx, retry) != nil {
			return err
		}
	}
}

// Upload stores an object that the caller builds and commits, and returns the key. A migration uses Upload for the records that it copies
// from the source cluster. The object shares the upload window with the writer's own objects. If cache is set, the object is also passed to
// Config.Uploaded, which adds the object to the read cache.
func (w *Writer) Upload(ctx context.Context, content []byte, cache bool) (string, error) {
	w.mu.Lock()
	key := w.nextKey()
	w.mu.Unlock()
	body := buffers.Of(content).Chain()
	err := w.uploader.put(ctx, w.uploader.window.enter(len(content), false), key, body)
	if err == nil && cache {
		w.config.Uploaded(key, body)
	}
	return key, err
}
