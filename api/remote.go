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
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// RemoteConfig configures a Remote. The zero value will do.
type RemoteConfig struct {
	// Logger takes changes of the connection, refused clients and audit lines; nil drops them.
	Logger *slog.Logger
	// Registerer takes the metrics; nil keeps none.
	Registerer prometheus.Registerer
	// Rack is the broker's zone: a node in it is preferred, even the leader.
	Rack string
	// OAuth verifies the tokens of an OAuth provider; nil accepts none. The caller runs it.
	OAuth *oauth.Verifier
}

// Remote is the control plane for a Kafka broker that is no node. It holds no copy of the state: one node, in its zone
// if possible, streams to it what has changed, and answers its stale reads. Those see at least all that the Remote has
// been told of, and its own commits. It may be used from any goroutine.
//
// Its client's principal needs ALTER and CLUSTER_ACTION on the cluster.
type Remote struct {
	Operations
	client  *Client
	config  RemoteConfig
	metrics *remoteMetrics
	mirror  *access.Mirror

	facts    atomic.Pointer[feedFacts]
	floor    atomic.Uint64 // the index that stale reads must see
	mergeLag atomic.Pointer[func() time.Duration]
	usage    atomic.Pointer[func() console.Usage]
	barriers barriers
	watchers remoteWatchers
	logs     remoteLogs
	moved    wake.All

	mu          sync.Mutex
	problem     error    // nil while it is ready
	fed         bool     // a feed is open
	accessIndex uint64   // of the guard's rules
	changed     wake.All // when one of the two has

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
	r := &Remote{client: clientOver(own, client.http), config: config, problem: errors.New("connecting to the control plane")}
	r.Operations = Operations{r}
	r.client.pin = &pin{clocks: map[int]nodeClock{}}
	r.client.rack = config.Rack
	r.mirror = access.NewMirror(access.Config{Logger: config.Logger, Registerer: config.Registerer, OAuth: config.OAuth})
	r.facts.Store(&feedFacts{Settings: ops.DefaultSettings()})
	r.logs.init()
	r.metrics = newRemoteMetrics(config.Registerer, r)
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.running.Go(func() { r.run(r.ctx) })
	return r
}

// Close ends the feed. Close the broker first: it cannot leave the cluster afterwards.
func (r *Remote) Close() {
	r.stop()
	r.running.Wait()
	r.mirror.Revoke()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problem = errors.New("the connection to the control plane is closed")
}

// Ready is nil while a node feeds this Remote. Otherwise it says why none does, and what to do about it.
func (r *Remote) Ready() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.problem
}

// ClusterID is empty until the first contact, and never changes after it: nodes of another cluster refuse every call.
func (r *Remote) ClusterID() string { return r.client.pin.clusterID() }

// Lineage is the cluster's, without the floor of its archive.
func (r *Remote) Lineage() store.Lineage { return r.facts.Load().Lineage }

// ReadOnly returns why the cluster accepts no records, or nil if it does.
func (r *Remote) ReadOnly() error { return ops.NotOwner(r.Lineage()) }

// LeaderEpoch is [Embedded.LeaderEpoch].
func (r *Remote) LeaderEpoch() int32 { return r.Lineage().LeaderEpoch }

// FeatureLevel is the cluster's; 0 until the Remote was ready.
func (r *Remote) FeatureLevel() uint64 { return r.facts.Load().FeatureLevel }

// QuotaVersion is [Embedded.QuotaVersion] of the node that feeds the Remote.
func (r *Remote) QuotaVersion() int64 { return r.facts.Load().QuotaVersion }

// ShareClientsVersion is that of ListShareClients at the node that is followed.
func (r *Remote) ShareClientsVersion() int64 { return r.facts.Load().ShareClientsVersion }

// Settings are those of the node that feeds the Remote; the defaults until it was ready.
func (r *Remote) Settings() ops.Settings { return r.facts.Load().Settings }

// Guard decides by the cluster's users and ACLs, and the super users of the node that feeds the Remote. It lets nobody
// in while it does not know them: see [access.Mirror].
func (r *Remote) Guard() *access.Guard { return r.mirror.Guard() }

// Moved returns a channel that is closed once the feed has told of a change. See [Remote.FollowLogs] for which.
func (r *Remote) Moved() <-chan struct{} { return r.moved.Next() }

// Stateless says that this control plane has no local state, so that Watch does not begin with the topics.
func (*Remote) Stateless() bool { return true }

// ReportMergeLag has each heartbeat carry the result of lag to the leader, for the cluster's health.
func (r *Remote) ReportMergeLag(lag func() time.Duration) { r.mergeLag.Store(&lag) }

// raiseFloor has all later stale reads see the entry at index.
func (r *Remote) raiseFloor(index uint64) {
	for old := r.floor.Load(); old < index && !r.floor.CompareAndSwap(old, index); {
		old = r.floor.Load()
	}
}

// await returns once holds, which is called under mu, is true, or with the error of ctx.
func (r *Remote) await(ctx context.Context, holds func() bool) error {
	for {
		r.mu.Lock()
		done := holds()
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

// change changes what mu guards.
func (r *Remote) change(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
	r.changed.Wake()
}
