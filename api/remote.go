package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/internal/net/nodebytes"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// RemoteConfig configures a Remote. The zero value is valid.
type RemoteConfig struct {
	// Logger gets changes of the connection, rejected clients and their changes. If it is nil, they are dropped.
	Logger *slog.Logger
	// Registerer gets the metrics. If it is nil, none are registered.
	Registerer prometheus.Registerer
	// Rack is the broker's zone: a node in it is preferred, even the leader.
	Rack string
	// OAuth verifies the tokens of an OAuth provider; nil accepts none. The caller runs it.
	OAuth *oauth.Verifier
	// Audit gets the events of the audit log, unless it is nil.
	Audit access.Auditor
}

// Remote is the control plane for a Kafka broker that runs without a node. It holds no copy of the state. One node, in the broker's
// zone if possible, streams changes to it, which is called the feed, and serves its stale reads. Those reads see at least every change
// that the feed has reported, and the Remote's own commits. It is safe for concurrent use.
//
// The principal of its client needs ALTER and CLUSTER_ACTION on the cluster.
type Remote struct {
	Operations
	client  *Client
	config  RemoteConfig
	metrics *remoteMetrics
	mirror  *access.Mirror

	compressor compression.Compressor // of requests
	exchanged  nodebytes.Counter

	facts atomic.Pointer[feedFacts]
	// minReadIndex is the Raft index that every stale read must see. It never falls, so reads are monotonic even if they go to
	// different nodes.
	minReadIndex atomic.Uint64
	mergeLag     atomic.Pointer[func() time.Duration]
	usage        atomic.Pointer[func() console.Usage]
	readIndex    readIndexBatcher
	watchers     remoteWatchers
	logs         remoteLogs
	// clusterReplaced is whether all endpoints have last responded as nodes of another cluster.
	clusterReplaced atomic.Bool

	// mu guards the fields below it. No other lock is taken while it is held, except that inside changed.
	mu sync.Mutex
	// problem is the result of Ready.
	problem error
	// hasFeed means that a feed is open.
	hasFeed bool
	// accessIndex is the Raft index of the users and ACLs that the guard has.
	accessIndex uint64
	// changed is woken when one of those three changes.
	changed wake.All

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

// remoteRetryFor is short, because a broker and its clients retry by themselves, and decide what is still wanted.
const remoteRetryFor = 5 * time.Second

// NewRemote returns at once, and connects and reconnects in the background. It uses the endpoints, credentials and
// connections of client, which the caller closes after it.
func NewRemote(client *Client, config RemoteConfig) *Remote {
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	own := client.config
	own.Format = wire.MsgpackRaw
	own.RetryFor = min(own.RetryFor, remoteRetryFor)
	r := &Remote{client: newClientWith(own, client.http), config: config, problem: errors.New("connecting to the control plane")}
	r.Operations = Operations{r}
	r.client.pin = &pin{clocks: map[int]nodeClock{}}
	r.client.remote = r
	r.mirror = access.NewMirror(access.Config{
		Logger: config.Logger, Registerer: config.Registerer, OAuth: config.OAuth, Audit: config.Audit,
	})
	r.facts.Store(&feedFacts{Settings: ops.DefaultSettings()})
	r.logs.init()
	r.metrics = newRemoteMetrics(config.Registerer, r)
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.running.Go(func() { r.run(r.ctx) })
	return r
}

// Close ends the feed. Close the broker first, because it cannot leave the cluster afterwards.
func (r *Remote) Close() {
	r.stop()
	r.running.Wait()
	r.mirror.Revoke()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problem = errors.New("the connection to the control plane is closed")
}

// Ready returns nil while a node feeds this Remote, and for a second while it changes to another node. Otherwise the error says why no
// node feeds it, and what to do about it.
func (r *Remote) Ready() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.problem
}

// ClusterID returns "" until the first contact with a node. It never changes after that: nodes of another cluster reject every call.
func (r *Remote) ClusterID() string { return r.client.pin.clusterID() }

// Lineage returns the row that records whether the cluster was restored and who owns the archive. Its Floor is always 0, because the
// feed omits it.
func (r *Remote) Lineage() store.Lineage { return r.facts.Load().Lineage }

// ReadOnly returns why the cluster accepts no records, or nil if it does.
func (r *Remote) ReadOnly() error { return ops.NotOwner(r.Lineage()) }

// LeaderEpoch is [Embedded.LeaderEpoch].
func (r *Remote) LeaderEpoch() int32 { return r.Lineage().LeaderEpoch }

// FeatureLevel returns the cluster's feature level, or 0 until the Remote has been ready.
func (r *Remote) FeatureLevel() uint64 { return r.facts.Load().FeatureLevel }

// QuotaVersion is [Embedded.QuotaVersion] of the node that feeds the Remote.
func (r *Remote) QuotaVersion() int64 { return r.facts.Load().QuotaVersion }

// ShareClientsVersion is [Embedded.ShareClientsVersion] of the node that feeds the Remote.
func (r *Remote) ShareClientsVersion() int64 { return r.facts.Load().ShareClientsVersion }

// Settings returns those of the node that feeds the Remote, or the defaults until the Remote has been ready.
func (r *Remote) Settings() ops.Settings { return r.facts.Load().Settings }

// Guard authenticates and authorizes clients by the cluster's users and ACLs, and by the super users of the node that feeds the Remote.
// It admits nobody while it does not know those: see [access.Mirror].
func (r *Remote) Guard() *access.Guard { return r.mirror.Guard() }

// Stateless reports that this control plane has no local state, so that Watch does not begin with the topics.
func (*Remote) Stateless() bool { return true }

// IsWatchCurrent returns false, because the watch of a stateless broker does not begin with the topics.
func (*Remote) IsWatchCurrent(context.Context, uint64, uint64) bool { return false }

// ReportMergeLag has each heartbeat carry the result of lag to the leader, for the cluster's health.
func (r *Remote) ReportMergeLag(lag func() time.Duration) { r.mergeLag.Store(&lag) }

// raiseMinReadIndex makes all later stale reads see the log entry at index.
func (r *Remote) raiseMinReadIndex(index uint64) {
	for old := r.minReadIndex.Load(); old < index && !r.minReadIndex.CompareAndSwap(old, index); {
		old = r.minReadIndex.Load()
	}
}

// await blocks until the condition is true, or returns the error of ctx. It calls the condition with mu held.
func (r *Remote) await(ctx context.Context, condition func() bool) error {
	for {
		r.mu.Lock()
		done := condition()
		changed := r.changed.Next()
		r.mu.Unlock()
		if done {
			return nil
		}
		if err := wake.Wait(ctx, changed); err != nil {
			return err
		}
	}
}

// update runs fn with mu held, and wakes the callers of await.
func (r *Remote) update(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
	r.changed.Wake()
}
