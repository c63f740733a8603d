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
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/budget"
	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/sessions"
	"github.com/cpnode/cpnode/store"
)

// Node is what the api needs of a node. A wrapper should embed *raftnode.Node, which has further methods that Embedded uses if it
// finds them. NewEmbedded logs those that are missing.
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
}

var _ Node = (*raftnode.Node)(nil)

// EmbeddedConfig says how to give access to a node. The zero value will do, but
// for Limits that the node has changed.
type EmbeddedConfig struct {
	// Limits bound requests and answers; zero is those of the node's Settings, which they must be.
	Limits ops.Limits
	// RequestMemory bounds the memory of requests that come over HTTP or from other nodes, each counted as four times
	// its body, while they are read and carried out. Beyond it they are answered OVERLOADED. 0 is DefaultRequestMemory.
	RequestMemory int64
	// Logger takes faults of the node; nil drops them.
	Logger *slog.Logger
	// Registerer takes the metrics; nil keeps none.
	Registerer prometheus.Registerer
	// Clock is what the sessions of brokers are measured by; nil is the real one.
	Clock clockwork.Clock
	// SuperUsers may do everything: User:NAME, several with semicolons between them, as in Kafka.
	SuperUsers string
	// Rack is the node's zone, whose brokers without disks prefer it; empty is that of the node's own broker.
	Rack string
	// OAuth verifies the tokens of an OAuth provider; nil accepts none. The caller runs it.
	OAuth *oauth.Verifier
}

// DefaultRequestMemory is enough for 14 requests of 8 MiB at a time, or for thousands of small ones.
const DefaultRequestMemory = 512 << 20

// Embedded is the control plane in the process of one of its nodes. It may be used
// from any goroutine. What only the leader may answer is forwarded to it, so any
// node will do.
type Embedded struct {
	Operations
	node       Node
	optional   optionalMethods
	id         string          // of the node
	self       access.Identity // of calls of this process
	guard      *access.Guard
	limits     ops.Limits
	memory     *budget.Budget // of requests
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
	rack       string
	cluster    atomic.Pointer[string] // its id, once there is one
	strangers  fedStrangers
	compressor compression.Compressor // of responses
}

// Moved returns a channel that is closed once stale reads of this node may see something new.
// To wait for a record, call Moved first, then read; if the record is not there, wait for the
// channel and begin again.
func (e *Embedded) Moved() <-chan struct{} { return e.node.Moved() }

// clusterID is empty until the node is part of a cluster.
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

// operation is a verb with what is counted of it.
type operation struct {
	*verb
	requestMetrics
}

var _ ControlPlane = (*Embedded)(nil)

// NewEmbedded gives access to node. It also answers what other nodes forward to this one,
// and keeps the sessions of brokers while this node leads. So make exactly one for each node.
func NewEmbedded(node Node, config EmbeddedConfig) *Embedded {
	config.Limits = cmp.Or(config.Limits, node.Settings().Limits, ops.DefaultLimits())
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	e := &Embedded{
		node: node, id: node.Status().NodeID, rack: config.Rack, limits: config.Limits, logger: config.Logger,
		memory:     budget.New(cmp.Or(config.RequestMemory, DefaultRequestMemory), int64(config.Limits.RequestBytes)),
		operations: map[string]*operation{},
	}
	e.optional = findOptionalMethods(node, config.Logger)
	e.compressor.Concurrency = responseCompressors
	e.self = access.Identity{Kind: access.Node, Name: e.id}
	e.guard = access.New(node, access.Config{
		SuperUsers: strings.Split(config.SuperUsers, ";"), Logger: config.Logger, Registerer: config.Registerer, OAuth: config.OAuth,
	})
	e.metrics = newMetrics(config.Registerer, e.memory)
	for name, v := range verbs {
		e.operations[name] = &operation{verb: v, requestMetrics: e.metrics.of(name)}
	}
	e.surveyor = newSurveyor(node)
	if config.Registerer != nil {
		leads := func() bool { return node.LeaderID() == e.id }
		config.Registerer.MustRegister(e.surveyor.LagMetrics(leads), e.surveyor.TopicMetrics(leads))
	}
	e.backups = e.metrics.of(protocol.BackupName)
	e.watches = newWatchMetrics(e.metrics, config.Registerer)
	e.sessions = sessions.New(node, sessions.Config{Timeout: time.Duration(node.Settings().BrokerSessionMs) * time.Millisecond,
		InlineBudgetBytes: node.Settings().InlineBudgetBytes, Clock: config.Clock, Logger: config.Logger, Registerer: config.Registerer})
	node.WhileLeading(e.sessions.Run)
	e.Operations = Operations{e}
	node.HandleForwarded(e.answerForwarded)
	node.HandleNotes(e.note)
	return e
}

// do carries out a call of this process.
func (e *Embedded) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	return e.doAs(ctx, &e.self, name, req, opts)
}

func (e *Embedded) doAs(ctx context.Context, by *access.Identity, name string, req ops.Request, opts []Option) (any, error) {
	op := e.operations[name]
	started := time.Now()
	e.metrics.inFlight.Inc()
	defer e.metrics.inFlight.Dec()
	o, err := optionsOf(op.verb, opts)
	var answer any
	var info Info
	if err == nil {
		answer, info, err = e.check(ctx, by, op, req, o.read)
	}
	op.done(started, protocol.CodeOf(err))
	if o.info != nil {
		info.Leader = e.node.LeaderID()
		*o.info = info
	}
	return answer, err
}

// check holds a request that was built in Go to the rules that one from a client
// is held to, and carries it out, here or on the leader.
func (e *Embedded) check(
	ctx context.Context, by *access.Identity, op *operation, req ops.Request, read raftnode.ReadOptions,
) (any, Info, error) {
	if err := wire.Check(req); err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	if !e.elsewhere(op, read) {
		answer, info, err := e.run(ctx, by, op, req, read)
		if !moved(op, read, err) {
			return answer, info, e.answerTo(ctx, op, err)
		}
	}
	answer, info, err := e.askLeader(ctx, by, op, req)
	return answer, info, e.answerTo(ctx, op, err)
}

// answerTo is what a caller of this process gets for err. Its own context's stays as it is.
func (e *Embedded) answerTo(ctx context.Context, op *operation, err error) error {
	if err == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return e.explain(op, err)
}
