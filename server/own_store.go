package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
)

var (
	errCheckingStore = errors.New("this node is checking that its object store belongs to its cluster")
	errLacksClaim    = errors.New("this node's object store is missing its cluster's claim")
	errLacksObjects  = errors.New("the records of this data directory are in another object store: " +
		"restart with the object.store.* settings that they were written with, or use an empty data directory")
)

const (
	ownStorePoll = 10 * time.Millisecond
	// ownStoreTimeout bounds how long a store that does not respond delays the start.
	ownStoreTimeout = 3 * time.Second
	ownStoreRecheck = time.Second
	// sampledFiles are looked up in a private store.
	sampledFiles = 20
)

// ownStore is the verdict on whether a starting node's object store is the one that its state refers to. A comparison
// with other nodes cannot tell that of a single node, or of nodes that all have the same wrong settings.
type ownStore struct {
	checked chan struct{} // closed with the first verdict
	verdict atomic.Pointer[error]
	owner   atomic.Value // string: the other cluster that owns a rejected store
	// unread is why a node that serves has yet to examine its store, or nil.
	unread atomic.Pointer[error]
}

func newOwnStore() *ownStore {
	o := &ownStore{checked: make(chan struct{})}
	o.verdict.Store(&errCheckingStore)
	return o
}

// err is nil once the node may use its store. A nil *ownStore accepts any store.
func (o *ownStore) err() error {
	if o == nil {
		return nil
	}
	return *o.verdict.Load()
}

// otherOwner is the cluster that owns the store which the node has rejected, or empty.
func (o *ownStore) otherOwner() string {
	if o.err() == nil {
		return ""
	}
	owner, _ := o.owner.Load().(string)
	return owner
}

// await is like err, but first waits until the object store has been checked once.
func (o *ownStore) await(ctx context.Context) error {
	if o == nil || o.err() == nil {
		return nil
	}
	if err := wake.Wait(ctx, o.checked); err != nil {
		return err
	}
	return o.err()
}

// awaitWritable is like await, but also fails while the store has not responded.
func (o *ownStore) awaitWritable(ctx context.Context) error {
	if err := o.await(ctx); err != nil || o == nil {
		return err
	}
	if unread := o.unread.Load(); unread != nil {
		return fmt.Errorf("%w: %w", errCheckingStore, *unread)
	}
	return nil
}

// checkOwnStore returns once the store is accepted, which is final: a node whose bucket is lost while it runs keeps serving.
// While the store does not respond, the node serves too, because small writes work without it. But it uploads nothing, since
// the store that responds in the end may be the wrong one.
func (s *Server) checkOwnStore(ctx context.Context) {
	for s.node.Ready() != nil && !s.node.StoreReport().Mismatch { // until then the state may be behind
		if sleep.For(ctx, ownStorePoll) != nil {
			return
		}
	}
	done := sync.OnceFunc(func() { close(s.ownStore.checked) })
	for timeout, rejected := ownStoreTimeout, false; ; timeout = storeprobe.RequestTimeout {
		hadMarker := s.monitor != nil && s.monitor.HasMarker()
		verdict := s.examineStore(ctx, timeout)
		wrong := errors.Is(verdict, errLacksClaim) || errors.Is(verdict, errLacksObjects)
		switch {
		case verdict != nil && rejected:
		case wrong:
			s.logger.Error("this node accepts no records", "reason", verdict)
			s.ownStore.verdict.Store(&verdict)
			rejected = true
		case verdict == nil || s.monitor == nil || storehealth.IsWriteOnly(hadMarker, verdict):
			s.acceptStore()
			done()
			return
		default:
			s.ownStore.unread.Store(&verdict)
			s.ownStore.verdict.Store(new(error))
		}
		done()
		if sleep.For(ctx, min(ownStoreRecheck, s.config.StoreProbeInterval)) != nil {
			return
		}
	}
}

func (s *Server) acceptStore() {
	if s.monitor != nil {
		s.monitor.Confirm()
	}
	s.ownStore.unread.Store(nil)
	s.ownStore.verdict.Store(new(error))
}

// examineStore returns errLacksClaim, errLacksObjects, or the error of a request, which proves nothing.
func (s *Server) examineStore(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch {
	case s.node.Lineage().Archive == store.ArchiveOwned:
		return s.findClaim(ctx)
	case s.config.PrivateObjects:
		return s.findOwnObject(ctx)
	}
	return nil
}

func (s *Server) findClaim(ctx context.Context) error {
	owners, err := archive.Owners(ctx, s.objects)
	if err != nil {
		return err
	}
	if hasClaim(owners, s.clusterID()) {
		if err := s.takeBackClaim(ctx, owners); err != nil {
			return err
		}
		return s.rejectCopy(ctx, s.objects, owners)
	}
	const cure = "correct the object.store.* settings, the prefix included, and restart it"
	owner := currentOwner(owners)
	s.ownStore.owner.Store(owner)
	if owner != "" {
		return fmt.Errorf("%w, and belongs to cluster %s: %s", errLacksClaim, owner, cure)
	}
	return fmt.Errorf("%w: %s; if the bucket was lost or replaced, run cpnode archive claim --force", errLacksClaim, cure)
}

// takeBackClaim undoes the marking of a claim that was copied back from a mirror's copy, together with lost objects.
func (s *Server) takeBackClaim(ctx context.Context, owners []archive.Owner) error {
	newest := owners[len(owners)-1]
	if s.config.Objects != nil || newest.ClusterID != s.clusterID() {
		return nil
	}
	wasCopiedBack, err := archive.TakeBackClaim(ctx, s.objects, newest, storelocation.Of(s.config.namedStore()))
	if wasCopiedBack && err == nil {
		s.logger.Warn("the cluster's claim had been overwritten with the claim from its mirror's copy, and has been restored; cpnode " +
			"archive repair restores only what the cluster needs")
	}
	return err
}

// rejectCopy returns errLacksClaim for a mirror's copy. It lacks the newest objects, and its mirror may still delete in it.
func (s *Server) rejectCopy(ctx context.Context, objects objectstore.Store, owners []archive.Owner) error {
	if isCopy, err := archive.IsCopy(ctx, objects, owners, s.clusterID()); !isCopy {
		return err
	}
	return fmt.Errorf("%w, because it is a mirror's copy: to fail over, run cpnode restore --from-bucket into an empty data directory; "+
		"to keep this state, in which the newest records may be unreadable and tables lost, run cpnode archive claim --force",
		errLacksClaim)
}

// findOwnObject accepts a store that has any of the first objects that this cluster's brokers wrote, or if there are none.
func (s *Server) findOwnObject(ctx context.Context) (verdict error) {
	page, err := s.plane.ListFiles(ctx, &ops.ListFilesRequest{State: "uploaded", Limit: sampledFiles})
	if err != nil {
		return err
	}
	for _, f := range page.Files {
		if !strings.HasPrefix(f.ObjectKey, broker.ObjectPrefix(s.clusterID())) {
			continue
		}
		if _, err := s.objects.Stat(ctx, f.ObjectKey); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
		verdict = errLacksObjects
	}
	return verdict
}
