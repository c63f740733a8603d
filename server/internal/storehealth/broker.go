package storehealth

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// A stateless broker has no vote on which store is the cluster's. The broker must find a node's marker in the broker's own store or, if no
// node has uploaded a marker, the cluster's claim.

// Cluster is a broker's view of its cluster.
type Cluster interface {
	Ready() error
	ClusterID() string
	Lineage() store.Lineage
}

// StatusReader requests the cluster status, which includes the nodes' marker tokens.
type StatusReader interface {
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
}

// BrokerStore is the Monitor of a stateless broker, and also that monitor's Member.
type BrokerStore struct {
	*Monitor
	cluster   Cluster
	nodes     StatusReader
	published atomic.Pointer[raftnode.StoreReport]
	verdict   atomic.Pointer[error]
}

var (
	errVerifying  = errors.New("this broker is checking that its object store is the cluster's")
	errOtherStore = errors.New("this broker's object store is not that of its cluster: " +
		"give it the object.store.* settings of the nodes, the prefix included, and restart it")
	errNoMarker = errors.New(
		"no node reports an object store that brokers can share: check the nodes' object.store.* settings with cpnode store check")
)

// NewBrokerStore returns a monitor that does nothing until Run is called. The monitor waits for the cluster's ID, runs admission, and then
// keeps checking the markers.
func NewBrokerStore(cluster Cluster, nodes StatusReader, config Config) *BrokerStore {
	b := &BrokerStore{cluster: cluster, nodes: nodes}
	b.verdict.Store(&errVerifying)
	b.Monitor = newMonitor(b, raftnode.StoreReport{}, config)
	b.awaitCluster = func(ctx context.Context) {
		for cluster.ClusterID() == "" && sleep.For(ctx, memberPoll) == nil {
		}
	}
	b.admit = func(ctx context.Context) {
		b.awaitAdmission(ctx)
		b.watchMarkers(ctx)
	}
	return b
}

// Lineage implements Member. Until the cluster is known, the returned lineage forbids writes: Monitor.mayWrite is false in the state
// ArchiveRestored, in which the prefix's owner is unknown.
func (b *BrokerStore) Lineage() store.Lineage {
	if b.cluster.ClusterID() == "" {
		return store.Lineage{Archive: store.ArchiveRestored}
	}
	return b.cluster.Lineage()
}

// StoreReport implements Member.
func (b *BrokerStore) StoreReport() raftnode.StoreReport { return *b.published.Load() }

// SetStoreReport implements Member.
func (b *BrokerStore) SetStoreReport(r raftnode.StoreReport) { b.published.Store(&r) }

// Verified returns nil once the store is known to be the cluster's store, and otherwise the reason why the store is not verified.
func (b *BrokerStore) Verified() error { return *b.verdict.Load() }

// awaitAdmission retries the survey until the broker has found a marker or the claim. The broker is not ready until then. The verdict holds
// the error that Verified returns meanwhile.
func (b *BrokerStore) awaitAdmission(ctx context.Context) {
	retryBackoff := backoff.Policy{First: confirmPause, Max: b.Interval}
	differing := 0
	for retry := 0; ctx.Err() == nil; retry++ {
		for b.cluster.Ready() != nil && sleep.For(ctx, memberPoll) == nil {
		}
		err := b.survey(ctx)
		isOther := errors.Is(err, errOtherStore)
		differing++
		if !isOther {
			differing = 0
		}
		switch {
		case err == nil:
			b.update(func() { b.setAdmission(admission{state: admitted}) })
			b.verdict.Store(new(error))
			return
		// A missing marker must be confirmed by consecutive surveys, so repeat without backoff.
		case isOther && differing < confirmations:
			retry = 0
		case isOther:
			b.update(func() { b.setAdmission(admission{state: rejected, reason: err.Error()}) })
			b.verdict.Store(&err)
		case !b.StoreReport().Mismatch: // a failing request must not replace the verdict that the store is wrong
			b.verdict.Store(&err)
		}
		sleep.For(ctx, retryBackoff.Delay(retry))
	}
}

// watchMarkers repeats the survey, so that an idle broker notices when the store's endpoint may have been diverted to another bucket. A
// missing marker starts probe rounds, which confirm or refute the diversion.
func (b *BrokerStore) watchMarkers(ctx context.Context) {
	for sleep.For(ctx, b.Interval) == nil {
		if errors.Is(b.survey(ctx), errOtherStore) {
			b.path.noteTrouble()
		}
	}
}

// survey returns nil if the broker's store has a node's marker, or the claim when no node has a marker. The markers' tokens come first from
// a stale read of a single node, which costs the leader nothing and does not wait for nodes that are down. Only if no marker is found does
// survey request the full cluster status.
func (b *BrokerStore) survey(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	if b.findMarker(ctx, api.Stale()) == nil {
		return nil
	}
	if err = b.findMarker(ctx); errors.Is(err, errNoMarker) {
		return b.findClaim(ctx)
	}
	return err
}

// findMarker returns nil if the broker's store has the marker of any node in the cluster status. The error is errOtherStore if all reported
// markers are missing, and errNoMarker if no node reports a marker.
func (b *BrokerStore) findMarker(ctx context.Context, opts ...api.Option) error {
	status, err := b.nodes.ClusterStatus(ctx, &api.ClusterStatusRequest{}, opts...)
	if err != nil {
		return fmt.Errorf("%w: %w", errVerifying, err)
	}
	if status.ClusterID != b.cluster.ClusterID() {
		return fmt.Errorf("%w: an endpoint is a node of another cluster, %s", errVerifying, status.ClusterID)
	}
	verdict := errNoMarker
	for _, node := range status.Members {
		if node.StoreMarker == "" {
			continue
		}
		switch token, err := storeprobe.Read(ctx, b.Objects, markerPrefix+node.Instance); {
		case err == nil && token == node.StoreMarker:
			return nil
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			return unreadable(objectstore.RequestGet, err)
		default:
			verdict = errOtherStore
		}
	}
	return verdict
}

// findClaim returns nil if the broker's store has the claim of the cluster that owns the prefix. This check replaces the markers, because
// the nodes of a read-only cluster upload none. lineage.Other is the owner if this cluster does not own the prefix, and a lineage.Claim of
// 0 means that this cluster has made no claim yet.
func (b *BrokerStore) findClaim(ctx context.Context) error {
	owner, lineage := b.cluster.ClusterID(), b.cluster.Lineage()
	if ops.NotOwner(lineage) != nil && !lineage.Forked() {
		owner = lineage.Other
	} else if lineage.Claim == 0 {
		return errNoMarker
	}
	switch found, err := b.hasClaim(ctx, owner); {
	case err != nil:
		return unreadable(objectstore.RequestList, err)
	case !found:
		return errOtherStore
	}
	return nil
}

func unreadable(kind objectstore.Request, err error) error {
	return errors.New("this broker cannot use its object store: " + problemOf(kind, err))
}
