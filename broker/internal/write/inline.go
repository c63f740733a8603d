package write

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/ops"
)

// InlinePlane is a Plane that also takes records in commits.
type InlinePlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

const (
	// inlineInterval lies between two inline commits: the smallest one writes 14 KB on every node.
	inlineInterval = 5 * time.Millisecond
	// maxBuffers wait for their turn. More is a burst, which an object takes faster.
	maxBuffers = 8
	// refusedFor is how long nothing goes inline after a refusal.
	refusedFor = 5 * time.Second
)

// inlineLane is the buffers that travel in their commits, one after the other.
type inlineLane struct {
	plane    InlinePlane   // nil: there is none
	maxBytes int           // of a buffer; 0: nothing goes inline
	repeated time.Duration // for how long a commit may be repeated
	refusals lograte.Lines

	// These need the writer's mu.
	rate    rate // of the batches that suit, whichever way they take
	refused time.Time
	buffers []*object     // not sent yet
	last    chan struct{} // over of the newest one
	running bool          // a goroutine sends them
}

func newInlineLane(plane Plane, config *Config) *inlineLane {
	l := &inlineLane{rate: rate{limit: config.InlineRateBytes, began: time.Now()}, refusals: lograte.Lines{For: time.Minute}}
	if l.plane, _ = plane.(InlinePlane); l.plane == nil {
		return l
	}
	if s := l.plane.Settings(); s.InlineBytes > 0 {
		l.maxBytes, l.repeated = config.InlineMaxBytes, min(maxRepeated, time.Duration(s.ForgottenKeyRetentionMs)*time.Millisecond/2)
	}
	return l
}

// supported reports whether every node understands requests about inline batches.
func (l *inlineLane) supported() bool {
	return l.plane != nil && l.plane.FeatureLevel() >= ops.InlineLevel
}

func (l *inlineLane) suits(b *Batch) bool { return !b.BucketOnly && len(b.Records) <= l.maxBytes }

func (l *inlineLane) isOpen(now time.Time) bool {
	return !l.rate.high && now.Sub(l.refused) >= refusedFor && l.supported()
}

// addInline says whether there was room for the batch. It needs mu.
func (w *Writer) addInline(b *Batch) bool {
	l := w.inline
	if n := len(l.buffers); n == 0 || !w.hasRoom(l.buffers[n-1], b, l.maxBytes) {
		if n == maxBuffers {
			return false
		}
		l.last = make(chan struct{})
		l.buffers = append(l.buffers, &object{key: w.nextKey(), inline: true, over: l.last})
	}
	l.buffers[len(l.buffers)-1].add(b)
	if !l.running {
		l.running = true
		go w.sendInline()
	}
	return true
}

// sendInline commits buffers until none waits.
func (w *Writer) sendInline() {
	for o := w.nextBuffer(); o != nil; o = w.nextBuffer() {
		sent := time.Now()
		w.writeInline(o)
		w.mu.Lock()
		w.complete(o)
		w.mu.Unlock()
		time.Sleep(min(inlineInterval, w.config.CommitInterval) - time.Since(sent))
	}
}

func (w *Writer) nextBuffer() *object {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.inline
	if l.running = len(l.buffers) > 0; !l.running {
		w.idle.Broadcast()
		return nil
	}
	o := l.buffers[0]
	l.buffers = slices.Delete(l.buffers, 0, 1)
	return o
}

// writeInline answers every batch of a buffer. One that is refused becomes an object without leaving the
// lane, so nothing overtakes it.
func (w *Writer) writeInline(o *object) {
	body, placed := o.layOut()
	left, refusal := w.committer.commit(file{key: o.key, size: int64(len(body)), bytes: body}, placed)
	if refusal == nil {
		return
	}
	w.metrics.inlineRefused.Inc()
	w.inline.refusals.Say("", func() {
		w.logger.Warn("kafka: inline writes are unavailable; small writes are using the object store", "reason", refusal)
	})
	w.mu.Lock()
	w.inline.refused, o.key = time.Now(), w.nextKey() // the old one may be fenced
	w.mu.Unlock()
	w.write(o, body, left)
}

// refusesBytes says whether the same records may be taken in an object.
func refusesBytes(err error) bool {
	return ops.HasCode(err, ops.InlineRefused, ops.UnsupportedFeatureLevel, ops.RequestTooLarge, ops.ObjectKeyFenced)
}

// fence says whether no commit of the key was applied, and none ever will be.
func (c *committer) fence(ctx context.Context, key string) bool {
	response, err := c.writer.inline.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	return err == nil && response.Safe
}
