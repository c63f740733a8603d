package group

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/ops"
)

// Plane is the part of the control plane that a coordinator needs.
type Plane interface {
	ClaimGroups(context.Context, *ops.ClaimGroupsRequest, ...api.Option) (*ops.ClaimGroupsResponse, error)
	DescribeGroups(context.Context, *ops.DescribeGroupsRequest, ...api.Option) (*ops.DescribeGroupsResponse, error)
	ListGroups(context.Context, *ops.ListGroupsRequest, ...api.Option) (*ops.ListGroupsResponse, error)
	PutGroup(context.Context, *ops.PutGroupRequest, ...api.Option) (*ops.PutGroupResponse, error)
	DeleteGroups(context.Context, *ops.DeleteGroupsRequest, ...api.Option) (*ops.DeleteGroupsResponse, error)
	CommitOffsets(context.Context, *ops.CommitOffsetsRequest, ...api.Option) (*ops.CommitOffsetsResponse, error)
	GetOffsets(context.Context, *ops.GetOffsetsRequest, ...api.Option) (*ops.GetOffsetsResponse, error)
	DeleteOffsets(context.Context, *ops.DeleteOffsetsRequest, ...api.Option) (*ops.DeleteOffsetsResponse, error)
	ListGroupMembers(context.Context, *ops.ListGroupMembersRequest, ...api.Option) (*ops.ListGroupMembersResponse, error)
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	AlterSharePartitions(context.Context, *ops.AlterSharePartitionsRequest, ...api.Option) (*ops.AlterSharePartitionsResponse, error)
	ListSharePartitions(context.Context, *ops.ListSharePartitionsRequest, ...api.Option) (*ops.ListSharePartitionsResponse, error)
	// Settings returns the settings of the nodes, among them the limits of a request.
	Settings() ops.Settings
	// LeaderEpoch returns the leader epoch of all partitions, which a restore raises.
	LeaderEpoch() int32
}

// Config configures a Coordinator. Start from DefaultConfig.
type Config struct {
	// MinSessionTimeout and MaxSessionTimeout bound the session timeout that members may request.
	MinSessionTimeout, MaxSessionTimeout time.Duration
	// InitialRebalanceDelay is how long the first member of a group waits for others.
	InitialRebalanceDelay time.Duration
	// MaxMembers is the maximum number of members in a classic group. The size of their metadata is limited too (maxGroupBytes).
	MaxMembers int
	// Consumer configures groups that use the consumer protocol.
	Consumer ConsumerConfig
	// Share configures share groups.
	Share ShareConfig
	// Streams configures streams groups.
	Streams StreamsConfig
	// If Permissions is nil, a regular expression may match any topic.
	Permissions Permissions
	// If Placement is nil, the coordinator serves only the groups whose row names this broker.
	Placement Placement
	// If Migrations is nil, a topic that is being migrated is assigned like any other topic.
	Migrations Migrations

	// Clock measures timeouts; nil is the real clock.
	Clock clockwork.Clock
	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// DefaultConfig returns Kafka's defaults, plus a limit for MaxMembers, which Kafka does not have.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: 30 * time.Minute, InitialRebalanceDelay: 3 * time.Second, MaxMembers: 10_000,
	}
}

// Validate returns an error for the first invalid field.
func (c *Config) Validate() error {
	return cmp.Or(
		configerr.AtLeast("MinSessionTimeout", c.MinSessionTimeout, 1),
		configerr.AtLeast("MaxSessionTimeout", c.MaxSessionTimeout, c.MinSessionTimeout),
		configerr.AtLeast("InitialRebalanceDelay", c.InitialRebalanceDelay, 0),
		configerr.AtLeast("MaxMembers", c.MaxMembers, 1),
		c.Consumer.Validate(),
		c.Share.Validate(),
		c.Streams.Validate(),
	)
}

// Coordinator coordinates the groups of one broker.
type Coordinator struct {
	plane   Plane
	limits  ops.Limits
	config  Config
	metrics *metrics
	catalog *catalog.Catalog
	// commitLinger is how long offset commits are batched.
	commitLinger time.Duration

	// changing is held for a whole Serve or Leave, and guards sequence and writes. changing is acquired before mu and before a term's lock.
	changing sync.Mutex
	// mu guards term. No other lock of this package is taken while mu is held.
	mu   sync.Mutex
	term *term // nil while this broker coordinates no groups
	// sequence and writes are the sequence numbers of the last commit and the last write of earlier terms. They carry over,
	// because a later term may serve a group under the same epoch.
	sequence, writes int64
}

// term is the coordinator's state from one Serve until the next Leave, which discards the state. A term is unrelated to a Raft term.
type term struct {
	*Coordinator
	brokerID        int32
	brokerEpoch     int64
	ctx             context.Context // used for all calls to the control plane
	stop            context.CancelFunc
	running         sync.WaitGroup
	deadlineChanged chan struct{} // signalled when a timer has become the earliest

	// mu guards the fields below, and all groups of the term with their members. mu is released for calls to the control plane and while a
	// target is computed, so the caller must check afterwards whether the group has been dropped.
	mu        sync.Mutex
	ended     bool
	resigning bool // Resign was called
	groups    map[string]*group
	timers    timerHeap
	members   uint64   // counts the members that ever joined, to order them by age
	bytes     int      // the memory that the members of all groups use
	unloaded  []*group // queued for loading
	loading   bool
	commits   commits
	written   int64 // the sequence number of the last group write

	consumers map[*group]*consumerGroup // the consumer-type groups
	following sync.Once
}

// New returns a coordinator, which serves no groups until Serve is called.
func New(plane Plane, config Config) *Coordinator {
	if config.Clock == nil {
		config.Clock = clockwork.NewRealClock()
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	config.Consumer = cmp.Or(config.Consumer, DefaultConsumerConfig())
	config.Share = cmp.Or(config.Share, DefaultShareConfig())
	config.Streams = cmp.Or(config.Streams, DefaultStreamsConfig())
	c := &Coordinator{plane: plane, config: config, catalog: catalog.New(plane), commitLinger: commitLinger}
	c.limits = cmp.Or(plane.Settings().Limits, ops.DefaultLimits())
	c.metrics = newMetrics(c, config.Registerer)
	return c
}

// Serve tells the coordinator that this broker is registered under the given broker epoch. From then on, the coordinator serves the groups
// whose row names this broker and epoch. Repeating the call has no effect. A call with a new epoch first drops all groups, as Leave does.
func (c *Coordinator) Serve(brokerID int32, brokerEpoch int64) {
	c.changing.Lock()
	defer c.changing.Unlock()
	if t := c.current(); t != nil && t.brokerID == brokerID && t.brokerEpoch == brokerEpoch {
		return
	}
	c.leave()
	t := &term{
		Coordinator:     c,
		brokerID:        brokerID,
		brokerEpoch:     brokerEpoch,
		deadlineChanged: make(chan struct{}, 1),
		groups:          map[string]*group{},
		consumers:       map[*group]*consumerGroup{},
		written:         c.writes,
	}
	t.ctx, t.stop = context.WithCancel(context.Background())
	// Commits and writes continue the sequence numbers of earlier terms, because a group may be served again under the same epoch.
	t.commits.sequence = c.sequence
	t.commits.sendNow = make(chan struct{}, 1)
	t.running.Go(t.runTimers)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term = t
}

// Leave drops all groups, and fails waiting requests with NOT_COORDINATOR. A commit that may have been stored gets
// COORDINATOR_NOT_AVAILABLE instead. Call Leave when the broker is fenced, has lost the control plane, or is about to close. Leave is
// idempotent, and Serve may be called again afterwards.
func (c *Coordinator) Leave() {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.leave()
}

// Resign prepares for a planned Leave. Resign stores the silence of members that have missed heartbeats, rejects further requests with
// NOT_COORDINATOR, and waits until the accepted commits have an outcome, or until ctx ends.
func (c *Coordinator) Resign(ctx context.Context) {
	t := c.current()
	if t == nil {
		return
	}
	t.storeSilences(ctx)
	done := make(chan struct{})
	t.mu.Lock()
	t.ended = true
	if t.commits.running {
		// done is closed when no commit is left. The queued commits are sent without the usual pause for batching.
		t.commits.idle = append(t.commits.idle, done)
		t.commits.skipLinger()
	} else {
		close(done)
	}
	t.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// leave ends the current term, if any, and waits for its goroutines. The caller must hold c.changing.
func (c *Coordinator) leave() {
	c.mu.Lock()
	t := c.term
	c.term = nil
	c.mu.Unlock()
	if t == nil {
		return
	}
	t.end()
	t.stop() // after end, so that cancelled calls find no request to fail with another error
	t.running.Wait()
	// The next term continues these sequence numbers, because a group may be served again under the same epoch.
	c.sequence = t.commits.sequence
	c.writes = t.written
}

// end rejects further requests, drops all groups, and fails the pending offset commits.
func (t *term) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	for _, g := range t.groups {
		g.drop(kerr.NotCoordinator.Code)
	}
	t.commits.failAll()
}

func (c *Coordinator) current() *term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}

// intent specifies whether a request creates its group if the group does not exist.
type intent bool

const usesGroup, createsGroup intent = false, true

// withGroup calls the callback do with a group, under the lock, once the group is loaded. The intent specifies whether a missing group is
// created. If this broker cannot serve the group, the callback gets a nil group and an error code instead.
func (c *Coordinator) withGroup(id string, to intent, do func(g *group, code int16)) {
	t := c.current()
	switch {
	case !ValidID(id):
		do(nil, kerr.InvalidGroupID.Code)
	case t == nil:
		do(nil, kerr.NotCoordinator.Code)
	default:
		t.withGroup(id, to, do)
	}
}

// withGroup calls the callback do with a group, under the lock. If the group is not loaded yet, withGroup starts the load and parks the
// callback. The intent specifies whether a missing group is created. The callback gets a nil group and an error code if the term has ended,
// too many requests are parked, or the group is dropped before being loaded.
func (t *term) withGroup(id string, to intent, do func(g *group, code int16)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		do(nil, kerr.NotCoordinator.Code)
		return
	}
	g := t.groups[id]
	if g == nil {
		g = newGroup(t, id)
		t.load(g)
	}
	switch {
	case g.loaded:
		g.used = t.now()
		do(g, 0)
	case len(g.parked) >= maxParked:
		do(nil, kerr.CoordinatorNotAvailable.Code)
	default:
		g.parked = append(g.parked, do)
		g.createIfMissing = g.createIfMissing || to == createsGroup
	}
}

// maxParked bounds the requests that wait for a group to be loaded.
const maxParked = 20_000

func (t *term) now() time.Time { return t.config.Clock.Now() }

// Coordinates returns 0 if this broker coordinates the group. Any other result is an error code that makes the client look up the
// coordinator.
func (c *Coordinator) Coordinates(ctx context.Context, id string) int16 {
	return callGroup(ctx, c, id, usesGroup, func(code int16) int16 { return code }, func(_ *group, reply chan int16) { reply <- 0 })
}

// callGroup calls the callback do with a group, and waits for the single response that the callback sends, immediately or later. The intent
// specifies whether a missing group is created. errorResponse builds the response if the group cannot be served, or if ctx ends first.
func callGroup[R any](
	ctx context.Context, c *Coordinator, id string, to intent, errorResponse func(code int16) R, do func(g *group, reply chan R),
) R {
	reply := make(chan R, 1)
	c.withGroup(id, to, func(g *group, code int16) {
		if code != 0 {
			reply <- errorResponse(code)
			return
		}
		do(g, reply)
	})
	return await(ctx, reply, errorResponse)
}

// await waits for a response that is sent under the lock, or for the end of ctx.
func await[R any](ctx context.Context, reply <-chan R, errorResponse func(code int16) R) R {
	select {
	case a := <-reply:
		return a
	case <-ctx.Done():
		return errorResponse(kerr.CoordinatorNotAvailable.Code)
	}
}

// clusterEpoch returns the leader epoch of all partitions.
func (c *Coordinator) clusterEpoch() int32 { return c.plane.LeaderEpoch() }
