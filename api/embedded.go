package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/sessions"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Node is what the api needs of a node. [raftnode.Node] implements it, and documents each method.
type Node interface {
	access.State
	Propose(ctx context.Context, w ops.Write) (raftnode.Result, error)
	View(ctx context.Context, o raftnode.ReadOptions, fn func(*store.ReadTx) error) (raftnode.ReadInfo, error)
	Forward(ctx context.Context, payload []byte) ([]byte, error)
	Events() uint64
	AwaitEvents(ctx context.Context, seq uint64) error
	Moved() <-chan struct{}
	HandleForwarded(handler func(ctx context.Context, payload []byte) []byte)
	WhileLeading(fn func(ctx context.Context))
	LeaderID() string
	Settings() ops.Settings
	FeatureLevel() uint64
	Backup() (*raftnode.Backup, error)
	Cluster(ctx context.Context) (raftnode.ClusterStatus, error)
	Join(ctx context.Context, p raftnode.Peer) (instance string, err error)
	Remove(ctx context.Context, id string, force bool) error
	Transfer(ctx context.Context, id string) error
	Upgrade(ctx context.Context, level uint64) (from, to uint64, err error)
	Status() raftnode.Status
	Ready() error
	AwaitEverywhere(ctx context.Context) (behind []string)
	HandleNotes(note func() json.RawMessage)
	Notes(ctx context.Context) map[string]json.RawMessage
	MarkedBefore(ms int64) int64
	Leading() bool
	ConfirmLeadership(ctx context.Context) error
	Staleness() time.Duration
	Lineage() store.Lineage
	Now() time.Time
	LogChanges(position uint64, buf []store.LogKey) raftnode.LogChanges
	NoteReader()
	QuotaVersion() int64
	ShareClientsVersion() int64
	Retire(ctx context.Context, id string, force bool) (drained bool, err error)
	StoreReport() raftnode.StoreReport
	Instance() string
	BytesByNode() map[string]int64
}

var _ Node = (*raftnode.Node)(nil)

// EmbeddedConfig configures an Embedded. The zero value is valid.
type EmbeddedConfig struct {
	// Limits bound requests and responses. The zero value stands for those of the node's Settings, and any other must equal those.
	Limits ops.Limits
	// RequestMemory bounds the memory of the requests that come over HTTP or from other nodes. Each counts as four times its body while
	// it is read and executed, and those beyond the bound get OVERLOADED. 0 is DefaultRequestMemory.
	RequestMemory int64
	// Logger gets unexpected errors, rejected clients and changes. If it is nil, they are dropped.
	Logger *slog.Logger
	// Registerer gets the metrics. If it is nil, none are registered.
	Registerer prometheus.Registerer
	// Clock times the sessions of brokers. If it is nil, the real clock does.
	Clock clockwork.Clock
	// SuperUsers may do everything: User:NAME or Group:NAME, several with semicolons between them, as in Kafka.
	SuperUsers string
	// AccessInitiallyOn requires authentication while the node's state has no users.
	AccessInitiallyOn bool
	// Rack is the node's zone, so that brokers without disks in that zone prefer it. If it is empty, that of the node's own broker
	// applies.
	Rack string
	// OAuth verifies the tokens of an OAuth provider; nil accepts none. The caller runs it.
	OAuth *oauth.Verifier
	// Audit gets the events of the audit log, unless it is nil.
	Audit access.Auditor
	// Mutations enforces the controller_mutation_rate quotas of users. If it is nil, they do not apply to this API.
	Mutations MutationQuota
}

// DefaultRequestMemory is enough for 14 requests of 8 MiB at a time, or for thousands of small ones.
const DefaultRequestMemory = 512 << 20

// Embedded is the control plane within the process of one of its nodes. It is safe for concurrent use. It forwards writes and
// linearizable reads to the leader, so it works on any node.
type Embedded struct {
	Operations
	node Node
	// id is the node's.
	id string
	// self is the identity of the calls that this process makes.
	self   access.Identity
	guard  *access.Guard
	oauth  *oauth.Verifier // nil without a provider
	limits ops.Limits
	// mutations is nil without EmbeddedConfig.Mutations.
	mutations MutationQuota
	// hasAuditLog is false without EmbeddedConfig.Audit.
	hasAuditLog bool
	// memory is the budget of EmbeddedConfig.RequestMemory.
	memory     *budget.Budget
	logger     *slog.Logger
	metrics    *metrics
	operations map[string]*operation
	backups    requestMetrics
	watches    *watchMetrics
	sessions   *sessions.Sessions
	health     healthBoard
	surveyor   *survey.Surveyor
	workers    atomic.Pointer[Workers]
	usage      atomic.Pointer[func() console.Usage]
	storeURL   atomic.Pointer[string]
	rack       string
	// cluster caches the cluster's id, once the node has one.
	cluster     atomic.Pointer[string]
	feedClients feedAnonymousClients
	// compressor compresses responses.
	compressor compression.Compressor
	inline     inlineTraffic
}

// clusterID returns "" until the node is part of a cluster.
func (e *Embedded) clusterID() string {
	if id := e.cluster.Load(); id != nil {
		return *id
	}
	id := e.node.Status().ClusterID
	if id != "" {
		e.cluster.Store(&id)
	}
	return id
}

// operation is a verb together with its metrics.
type operation struct {
	*verb
	requestMetrics
}

var _ ControlPlane = (*Embedded)(nil)

// NewEmbedded returns the control plane of node. It also serves the calls that other nodes forward to this one, and tracks the sessions
// of brokers while this node leads. So create exactly one for each node.
func NewEmbedded(node Node, config EmbeddedConfig) *Embedded {
	config.Limits = cmp.Or(config.Limits, node.Settings().Limits, ops.DefaultLimits())
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	e := &Embedded{
		node: node, id: node.Status().NodeID, rack: config.Rack, limits: config.Limits, logger: config.Logger,
		memory:     budget.New(cmp.Or(config.RequestMemory, DefaultRequestMemory), int64(config.Limits.RequestBytes)),
		operations: map[string]*operation{},
	}
	e.oauth = config.OAuth
	e.mutations = config.Mutations
	e.hasAuditLog = config.Audit != nil
	e.compressor.Concurrency = responseCompressors
	e.self = access.Identity{Kind: access.Node, Name: e.id}
	e.guard = access.New(node, access.Config{
		SuperUsers: strings.Split(config.SuperUsers, ";"), Logger: config.Logger, Registerer: config.Registerer, OAuth: config.OAuth,
		Audit: config.Audit, InitiallyOn: config.AccessInitiallyOn,
	})
	e.metrics = newMetrics(config.Registerer, e.memory)
	for name, v := range verbs {
		e.operations[name] = &operation{verb: v, requestMetrics: e.metrics.forOperation(name)}
	}
	e.surveyor = newSurveyor(node)
	if config.Registerer != nil {
		leads := func() bool { return node.LeaderID() == e.id }
		config.Registerer.MustRegister(e.surveyor.LagMetrics(leads), e.surveyor.TopicMetrics(leads))
	}
	e.backups = e.metrics.forOperation(protocol.BackupName)
	e.watches = newWatchMetrics(e.metrics, config.Registerer)
	e.sessions = sessions.New(node, sessions.Config{Timeout: time.Duration(node.Settings().BrokerSessionMs) * time.Millisecond,
		InlineBudgetBytes: node.Settings().InlineBudgetBytes, Clock: config.Clock, Logger: config.Logger, Registerer: config.Registerer})
	node.WhileLeading(e.sessions.Run)
	e.Operations = Operations{e}
	node.HandleForwarded(e.serveForwarded)
	node.HandleNotes(e.encodeNote)
	return e
}

// do executes a call with the identity of this process, which has every permission.
func (e *Embedded) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	return e.doAs(ctx, &e.self, name, req, opts)
}

// doAs executes an in-process call on behalf of a caller, and counts it in the metrics.
func (e *Embedded) doAs(ctx context.Context, identity *access.Identity, name string, req ops.Request, opts []Option) (any, error) {
	op := e.operations[name]
	started := time.Now()
	e.metrics.inFlight.Inc()
	defer e.metrics.inFlight.Dec()
	o, err := optionsOf(op.verb, opts)
	var response any
	var info Info
	if err == nil {
		response, info, err = e.dispatch(ctx, identity, op, req, o.read)
	}
	op.observe(started, protocol.CodeOf(err))
	if o.info != nil {
		info.Leader = e.node.LeaderID()
		*o.info = info
	}
	return response, err
}

// dispatch checks a request that was built in Go against the same field rules as a decoded one. It then executes it on this node, or
// forwards it to the leader.
func (e *Embedded) dispatch(
	ctx context.Context, identity *access.Identity, op *operation, req ops.Request, read raftnode.ReadOptions,
) (any, Info, error) {
	if err := wire.Check(req); err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	if !e.mustForward(op, read) {
		response, info, err := e.run(ctx, identity, op, req, read)
		// If this node has lost leadership meanwhile, nothing was executed, and the call goes on to the new leader.
		if !leaderChanged(op, read, err) {
			return response, info, e.errorForCaller(ctx, op, err)
		}
	}
	response, info, err := e.forwardRequest(ctx, identity, op, req)
	return response, info, e.errorForCaller(ctx, op, err)
}

// errorForCaller converts err into the *ops.Error that an in-process caller gets. The error of the caller's own context stays as it is.
func (e *Embedded) errorForCaller(ctx context.Context, op *operation, err error) error {
	if err == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return e.toOpsError(op, err)
}
