package rewrite

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// Swapper names the new objects of one worker, commits them, and deletes those that are not used.
type Swapper struct {
	worker   *worker.Worker
	plane    ControlPlane
	objects  objectstore.Store
	prefix   func() string
	keys     string // what the keys of this process's objects have behind the prefix
	objectNo int    // of cycles, of which one runs at a time
}

// NewSwapper returns a Swapper whose object keys begin with prefix and folder.
func NewSwapper(w *worker.Worker, plane ControlPlane, objects objectstore.Store, prefix func() string, folder string) *Swapper {
	var process [8]byte
	_, _ = rand.Read(process[:]) // it never fails
	return &Swapper{worker: w, plane: plane, objects: objects, prefix: prefix,
		keys: fmt.Sprintf("%s/%013d-%s/", folder, w.Clock.Now().UnixMilli(), hex.EncodeToString(process[:]))}
}

// NextKey returns a new object key, in the shape that ops.IsBrokerKey recognises. It is not safe for concurrent use.
func (s *Swapper) NextKey() string {
	s.objectNo++
	return fmt.Sprintf("%s%s%010d", s.prefix(), s.keys, s.objectNo)
}

// HoldsRecords reports whether an object is known to hold Kafka record batches.
func HoldsRecords(key, prefix string) bool {
	return (prefix != "" && strings.HasPrefix(key, prefix)) || ops.IsBrokerKey(key)
}

const (
	commitTries = 5
	commitPause = time.Second
)

// RetryUnknownOutcome repeats a swap while the control plane is unavailable. A repeated request resumes where it stopped.
func RetryUnknownOutcome[A any](ctx context.Context, s *Swapper, ask func() (A, error)) (A, error) {
	for try := 1; ; try++ {
		response, err := ask()
		if err == nil || try == commitTries || !worker.Unavailable(err) || sleep.By(ctx, s.worker.Clock, commitPause) != nil {
			return response, err
		}
	}
}

// ReadOnly returns why the cluster accepts no new objects, or nil. Workers then pause: they would read the same rows
// again and again, only to fail at the put.
func (s *Swapper) ReadOnly() error { return s.plane.ReadOnly() }

// Commit calls merge-batches, with retries.
func (s *Swapper) Commit(ctx context.Context, r *ops.MergeBatchesRequest, opts ...api.Option) (*ops.MergeBatchesResponse, error) {
	response, err := RetryUnknownOutcome(ctx, s, func() (*ops.MergeBatchesResponse, error) { return s.plane.MergeBatches(ctx, r, opts...) })
	if err != nil {
		return nil, fmt.Errorf("merging: %w", err)
	}
	return response, nil
}

// DiscardTimeout bounds how long deleting an unused object delays a worker's shutdown.
const DiscardTimeout = 5 * time.Second

// Discard deletes an object unless the control plane knows it. It fences the key, so a commit that is still in flight
// is rejected.
func (s *Swapper) Discard(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), DiscardTimeout)
	defer cancel()
	response, err := s.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	if err == nil && response.Safe {
		err = s.objects.Delete(ctx, []string{key})[0]
	}
	if err != nil {
		s.WarnOfOrphan(key, err)
	}
}

// WarnOfOrphan logs that an unused object could not be deleted.
func (s *Swapper) WarnOfOrphan(key string, err error) {
	s.worker.Logger.Warn("an orphaned object may remain; cpnode check --objects finds it", "object", key, "error", err)
}
