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
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var (
	errCheckingStore = errors.New("this node is checking that its object store is its cluster's")
	errLacksClaim    = errors.New("this node's object store lacks its cluster's claim")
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

// checkOwnStore returns once the store is accepted, which is final: a node whose bucket is lost while it runs keeps serving.
// A store that does not respond at the start is accepted too, because small writes work without it.
func (s *Server) checkOwnStore(ctx context.Context) {
	for s.node.Ready() != nil && !s.node.StoreReport().Mismatch { // until then the state may be behind
		if sleep.For(ctx, ownStorePoll) != nil {
			return
		}
	}
	done := sync.OnceFunc(func() { close(s.ownStore.checked) })
	for rejected := false; ; rejected = true {
		verdict := s.examineStore(ctx)
		wrong := errors.Is(verdict, errLacksClaim) || errors.Is(verdict, errLacksObjects)
		switch {
		case wrong && !rejected:
			s.logger.Error("this node accepts no records", "reason", verdict)
			s.ownStore.verdict.Store(&verdict)
			done()
		case verdict == nil || !rejected:
			s.ownStore.verdict.Store(new(error))
			done()
			return
		}
		if sleep.For(ctx, min(ownStoreRecheck, s.config.StoreProbeInterval)) != nil {
			return
		}
	}
}

// examineStore returns errLacksClaim, errLacksObjects, or the error of a request, which proves nothing.
func (s *Server) examineStore(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ownStoreTimeout)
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
	if err != nil || hasClaim(owners, s.clusterID()) {
		return err
	}
	const cure = "correct the object.store.* settings, the prefix included, and restart it"
	owner := currentOwner(owners)
	s.ownStore.owner.Store(owner)
	if owner != "" {
		return fmt.Errorf("%w, and belongs to cluster %s: %s", errLacksClaim, owner, cure)
	}
	return fmt.Errorf("%w: %s; if the bucket was lost or replaced, run cpnode archive claim --force", errLacksClaim, cure)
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
