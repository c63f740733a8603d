// Package highwater keeps a mark of a cluster's newest file in its object store. Without an archive, that is the only evidence
// that a state is not an old copy of a data directory, which has the same cluster id and takes later objects for orphans.
//
// Invariant: the mark moves only to a state that has the marked file, or has had it. A leader whose state lacks that file
// puts a second object, the verdict. It stays until an operator resets it, because the copy's file ids soon pass the mark.
package highwater

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ErrCopied says that the objects which one state takes for orphans may be another's.
var ErrCopied = errors.New("two copies of this cluster's data directories have run, and one does not know the other's objects: keep the " +
	"copy that has your records, stop the other permanently, and run cpnode archive claim")

// prefix lies below the archive's, where no release takes an object for an orphan.
const prefix = ops.ArchivePrefix + "high-water/"

const maxMarkBytes = 64 << 10

func markKey(clusterID string) string    { return prefix + clusterID }
func verdictKey(clusterID string) string { return markKey(clusterID) + "-copied" }

type mark struct {
	FileID    uint64 `json:"file_id"`
	ObjectKey string `json:"object_key"` // tells histories apart that have both reached the id; empty if the file was gone
	SinceMs   int64  `json:"since_ms"`   // when the first mark was put, by the store's clock; 0 in that mark itself
}

// Keeper moves the mark of one cluster. It is safe for concurrent use.
type Keeper struct {
	Objects   objectstore.Store
	ClusterID func() string
	// View reads the state linearizably, so that a deposed leader does not take its successor's mark for a copy's.
	View func(context.Context, func(*store.ReadTx) error) error

	mu     longlock.Mutex
	copied bool // also while the verdict could not be put
	// known is the outcome of the last look. It is read without mu, which is held during requests.
	known atomic.Bool
}

// Advance moves the mark to the state's newest file, or returns ErrCopied. sinceMs is when the first mark was put: about
// older objects the marks prove nothing.
func (k *Keeper) Advance(ctx context.Context) (sinceMs int64, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	found, err := k.read(ctx)
	if err != nil {
		return 0, err
	}
	next := mark{SinceMs: found.SinceMs}
	err = k.View(ctx, func(tx *store.ReadTx) error {
		next.FileID = tx.Meta().LastFileID
		newest, _, newestErr := tx.File(next.FileID)
		marked, hasMarked, markedErr := tx.File(found.FileID)
		next.ObjectKey = newest.ObjectKey
		differs := hasMarked && found.ObjectKey != "" && marked.ObjectKey != found.ObjectKey
		k.copied = k.copied || found.FileID > next.FileID || differs
		return errors.Join(newestErr, markedErr)
	})
	switch {
	case err != nil:
		return 0, err
	case k.copied:
		k.known.Store(true)
		return 0, k.putVerdict(ctx)
	case found.SinceMs == 0:
		return math.MaxInt64, k.put(ctx, markKey(k.ClusterID()), next)
	case next != found:
		err = k.put(ctx, markKey(k.ClusterID()), next)
	}
	return next.SinceMs, err
}

// Check returns ErrCopied if this or another leader has found a copy. It puts nothing, so it also works on a full store.
func (k *Keeper) Check(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.copied {
		return ErrCopied
	}
	return k.readVerdict(ctx)
}

// Copied reports whether the last Advance or Check has found a copy. It makes no request.
func (k *Keeper) Copied() bool { return k.known.Load() }

func (k *Keeper) readVerdict(ctx context.Context) error {
	err := CheckVerdict(ctx, k.Objects, k.ClusterID())
	if err == nil || errors.Is(err, ErrCopied) {
		k.known.Store(err != nil || k.copied)
	}
	return err
}

func (k *Keeper) putVerdict(ctx context.Context) error {
	if err := k.put(ctx, verdictKey(k.ClusterID()), mark{}); err != nil {
		return fmt.Errorf("recording that a copy of this cluster has run: %w", err)
	}
	k.copied = false // the object has it now, so that a reset by another leader ends it
	return ErrCopied
}

// Reset accepts the present state as the cluster's only one. The next mark is a first one, so the other copy's objects stay.
func (k *Keeper) Reset(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, key := range []string{markKey(k.ClusterID()), verdictKey(k.ClusterID())} { // the verdict last, in case of a failure
		if err := k.Objects.Delete(ctx, []string{key})[0]; err != nil {
			return err
		}
	}
	k.copied = false
	k.known.Store(false)
	return nil
}

// read returns the zero mark if there is none, or if it is damaged: a first mark then proves nothing about earlier objects.
func (k *Keeper) read(ctx context.Context) (found mark, _ error) {
	if err := k.readVerdict(ctx); err != nil {
		return found, err
	}
	body, err := k.Objects.Get(ctx, markKey(k.ClusterID()))
	if errors.Is(err, objectstore.ErrNotFound) {
		return found, nil
	}
	if err != nil {
		return found, err
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, maxMarkBytes))
	if err != nil || json.Unmarshal(content, &found) != nil {
		return mark{}, err
	}
	if found.SinceMs == 0 {
		first, err := k.Objects.Stat(ctx, markKey(k.ClusterID()))
		found.SinceMs = first.ModifiedAt.UnixMilli()
		return found, err
	}
	return found, nil
}

func (k *Keeper) put(ctx context.Context, key string, m mark) error {
	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return k.Objects.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

// CheckVerdict returns ErrCopied if a leader has found that a copy of the cluster has run.
func CheckVerdict(ctx context.Context, objects objectstore.Store, clusterID string) error {
	switch _, err := objects.Stat(ctx, verdictKey(clusterID)); {
	case err == nil:
		return ErrCopied
	case !errors.Is(err, objectstore.ErrNotFound):
		return err
	}
	return nil
}
