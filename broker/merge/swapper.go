package merge

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// swapper is what the workers share: it names new objects, and has their batches take the place of older ones.
type swapper struct {
	worker   *worker.Worker
	plane    ControlPlane
	objects  objectstore.Store
	prefix   func() string
	keys     string // what the keys of this process's objects have behind the prefix
	objectNo int    // of cycles, of which one runs at a time
}

func newSwapper(w *worker.Worker, plane ControlPlane, objects objectstore.Store, prefix func() string, folder string) swapper {
	var process [8]byte
	_, _ = rand.Read(process[:]) // it never fails
	return swapper{worker: w, plane: plane, objects: objects, prefix: prefix,
		keys: fmt.Sprintf("%s/%013d-%s/", folder, w.Clock.Now().UnixMilli(), hex.EncodeToString(process[:]))}
}

// nextKey has the shape that ops.IsBrokerKey recognises.
func (s *swapper) nextKey() string {
	s.objectNo++
	return fmt.Sprintf("%s%s%010d", s.prefix(), s.keys, s.objectNo)
}

// holdsRecords reports whether an object is known to hold Kafka record batches.
func holdsRecords(key, prefix string) bool {
	return prefix != "" && strings.HasPrefix(key, prefix) || ops.IsBrokerKey(key)
}

const (
	commitTries = 5
	commitPause = time.Second
)

// retryUnknownOutcome asks again while the outcome of a swap is not known: the same request goes on where it stopped.
func retryUnknownOutcome[A any](ctx context.Context, s *swapper, ask func() (A, error)) (A, error) {
	for try := 1; ; try++ {
		response, err := ask()
		if err == nil || try == commitTries || !worker.Unavailable(err) || sleep.By(ctx, s.worker.Clock, commitPause) != nil {
			return response, err
		}
	}
}

// readOnly returns why the cluster accepts no new objects, or nil. Workers then rest: they would read the same rows
// again and again, only to fail at the put.
func (s *swapper) readOnly() error {
	if plane, ok := s.plane.(interface{ ReadOnly() error }); ok {
		return plane.ReadOnly()
	}
	return nil
}

func (s *swapper) commit(ctx context.Context, r *ops.MergeBatchesRequest, opts ...api.Option) (*ops.MergeBatchesResponse, error) {
	response, err := retryUnknownOutcome(ctx, s, func() (*ops.MergeBatchesResponse, error) { return s.plane.MergeBatches(ctx, r, opts...) })
	if err != nil {
		return nil, fmt.Errorf("merging: %w", err)
	}
	return response, nil
}

// discardTimeout bounds the end of a worker that is stopped.
const discardTimeout = 5 * time.Second

// discard deletes an object unless the control plane knows it. A commit of it that is still on
// its way is refused from then on.
func (s *swapper) discard(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	response, err := s.plane.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	if err == nil && response.Safe {
		err = s.objects.Delete(ctx, []string{key})[0]
	}
	if err != nil {
		s.warnOfOrphan(key, err)
	}
}

func (s *swapper) warnOfOrphan(key string, err error) {
	s.worker.Logger.Warn("an orphaned object may remain; cpnode check --objects finds it", "object", key, "error", err)
}
