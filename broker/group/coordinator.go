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
	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/ops"
)

// Plane is what a coordinator needs of the control plane.
type Plane interface {
	ClaimGroups(context.Context, *ops.ClaimGroupsRequest, ...api.Option) (*ops.ClaimGroupsResponse, error)
	DescribeGroups(context.Context, *ops.DescribeGroupsRequest, ...api.Option) (*ops.DescribeGroupsResponse, error)
	ListGroups(context.Context, *ops.ListGroupsRequest, ...api.Option) (*ops.ListGroupsResponse, error)
	PutGroup(context.Context, *ops.PutGroupRequest, ...api.Option) (*ops.PutGroupResponse, error)
	DeleteGroups(context.Context, *ops.DeleteGroupsRequest, ...api.Option) (*ops.DeleteGroupsResponse, error)
	CommitOffsets(context.Context, *ops.CommitOffsetsRequest, ...api.Option) (*ops.CommitOffsetsResponse, error)
	GetOffsets(context.Context, *ops.GetOffsetsRequest, ...api.Option) (*ops.GetOffsetsResponse, error)
	DeleteOffsets(context.Context, *ops.DeleteOffsetsRequest, ...api.Option) (*ops.DeleteOffsetsResponse, error)
}

// ConsumerPlane is a Plane with which groups may have the consumer protocol (KIP-848).
type ConsumerPlane interface {
	ListGroupMembers(context.Context, *ops.ListGroupMembersRequest, ...api.Option) (*ops.ListGroupMembersResponse, error)
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
}

// Config says how groups are coordinated. Start from DefaultConfig.
type Config struct {
	// MinSessionTimeout and MaxSessionTimeout bound what members may ask for.
	MinSessionTimeout, MaxSessionTimeout time.Duration
	// InitialRebalanceDelay is how long the first member of a group waits for others.
	InitialRebalanceDelay time.Duration
	// MaxMembers bounds a group. Its members' metadata has a bound too (maxGroupBytes).
	MaxMembers int
	// Consumer is for groups of the consumer protocol.
	Consumer ConsumerConfig
	// Permissions may be nil: a regular expression then matches any topic.
	Permissions Permissions
	// Placement may be nil: only groups whose row names this broker are then served.
	Placement Placement

	// Clock is what time-outs are measured by; nil is the real one.
	Clock clockwork.Clock
	// Logger and Registerer may be nil: no lines, no metrics.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// DefaultConfig has Kafka's defaults, and a bound for MaxMembers, which Kafka does not have.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: 30 * time.Minute, InitialRebalanceDelay: 3 * time.Second, MaxMembers: 10_000,
	}
}

// Validate names the first field that is wrong.
func (c *Config) Validate() error {
	return cmp.Or(
		configerr.AtLeast("MinSessionTimeout", c.MinSessionTimeout, 1),
		configerr.AtLeast("MaxSessionTimeout", c.MaxSessionTimeout, c.MinSessionTimeout),
		configerr.AtLeast("InitialRebalanceDelay", c.InitialRebalanceDelay, 0),
		configerr.AtLeast("MaxMembers", c.MaxMembers, 1),
		c.Consumer.Validate(),
	)
}

// Coordinator is this broker's part in all groups.
type Coordinator struct {
	plane          Plane
	*optionalParts // a pointer, so that the type stays comparable
	config         Config
	metrics        *metrics
	catalog        *catalog.Catalog // nil without a consumerPlane
	// gatherFor is how long commits of offsets wait for each other.
	gatherFor time.Duration

	changing sync.Mutex // held by Serve and Leave
	mu       sync.Mutex
	term     *term // nil: this broker coordinates nothing
	// sequence and writes are those of the last commit and the last write of the terms before: a group may
	// come back under the epoch that it had.
	sequence, writes int64
}

// term is everything between one Serve and its Leave, which drops it.
type term struct {
	*Coordinator
	brokerID    int32
	brokerEpoch int64
	ctx         context.Context // of all calls of the control plane
	stop        context.CancelFunc
	running     sync.WaitGroup
	sooner      chan struct{} // holds something when the first alarm has become an earlier one

	mu       sync.Mutex
	over     bool
	groups   map[string]*group
	alarms   alarms
	members  uint64   // that ever joined, to tell the older of two
	bytes    int      // of the members of all groups
	unloaded []*group // and nobody asks for them yet
	loading  bool
	commits  commits
	written  int64 // the sequence of the last write of a group

	consumers map[*group]*consumerGroup // the groups of the consumer type
	following sync.Once
}

// New makes a coordinator, which coordinates nothing until Serve.
func New(plane Plane, config Config) *Coordinator {
	if config.Clock == nil {
		config.Clock = clockwork.NewRealClock()
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	config.Consumer = cmp.Or(config.Consumer, DefaultConsumerConfig())
	c := &Coordinator{plane: plane, config: config, optionalParts: optionalPartsOf(plane), gatherFor: gatherFor}
	c.metrics = newMetrics(c, config.Registerer)
	if c.consumerPlane != nil {
		c.catalog = catalog.New(c.consumerPlane)
	}
	return c
}

// ServesConsumerType reports whether groups may have the consumer protocol.
func (c *Coordinator) ServesConsumerType() bool {
	return c.consumerPlane != nil && c.featureLevel() >= ops.ConsumerGroupsLevel
}

// Serve says that this broker is registered under an epoch. From then on it coordinates the
// groups whose row names it with that epoch. Repeating the call changes nothing. A new epoch
// drops all groups first, as Leave does.
func (c *Coordinator) Serve(brokerID int32, brokerEpoch int64) {
	c.changing.Lock()
	defer c.changing.Unlock()
	if t := c.current(); t != nil && t.brokerID == brokerID && t.brokerEpoch == brokerEpoch {
		return
	}
	c.leave()
	t := &term{Coordinator: c, brokerID: brokerID, brokerEpoch: brokerEpoch, sooner: make(chan struct{}, 1), groups: map[string]*group{},
		consumers: map[*group]*consumerGroup{}, written: c.writes}
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.commits.sequence, t.commits.hurry = c.sequence, make(chan struct{}, 1)
	t.running.Go(t.watch)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term = t
}

// Leave forgets all groups, and answers waiting requests with NOT_COORDINATOR. Call it when the
// broker is fenced, cut off, or about to close. Serve may follow. Leaving twice does nothing.
func (c *Coordinator) Leave() {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.leave()
}

func (c *Coordinator) leave() {
	c.mu.Lock()
	t := c.term
	c.term = nil
	c.mu.Unlock()
	if t == nil {
		return
	}
	t.end()
	t.stop() // only now: calls that are cut short answer nobody any more
	t.running.Wait()
	c.sequence, c.writes = t.commits.sequence, t.written
}

func (t *term) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	for _, g := range t.groups {
		g.drop(kerr.NotCoordinator.Code)
	}
	t.commits.refuse(kerr.NotCoordinator.Code)
}

func (c *Coordinator) current() *term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}

// intent says whether a request creates its group.
type intent bool

const usesGroup, createsGroup intent = false, true

// enter calls do with a group, under the lock, once it is loaded. If this broker can do nothing
// for the group, do gets an error code instead.
func (c *Coordinator) enter(id string, to intent, do func(g *group, code int16)) {
	t := c.current()
	switch {
	case !ValidID(id):
		do(nil, kerr.InvalidGroupID.Code)
	case t == nil:
		do(nil, kerr.NotCoordinator.Code)
	default:
		t.enter(id, to, do)
	}
}

func (t *term) enter(id string, to intent, do func(g *group, code int16)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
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
		g.parked, g.wanted = append(g.parked, do), g.wanted || to == createsGroup
	}
}

// maxParked requests wait for a group to be loaded.
const maxParked = 20_000

func (t *term) now() time.Time { return t.config.Clock.Now() }

// Coordinates returns 0 if this broker coordinates the group, or else the error code that makes a
// client look for the one that does.
func (c *Coordinator) Coordinates(ctx context.Context, id string) int16 {
	return ask(ctx, c, id, usesGroup, func(code int16) int16 { return code }, func(_ *group, answer chan int16) { answer <- 0 })
}

// CoordinatesEach is Coordinates for many groups, which are loaded together.
func (c *Coordinator) CoordinatesEach(ctx context.Context, ids []string) []int16 {
	codes := make([]int16, len(ids))
	for i, s := range c.visit(ctx, ids, func(_ *group, tell func(seen)) { tell(seen{}) }) {
		codes[i] = s.code
	}
	return codes
}

// ask enters a group, and waits for the one answer that do gives, at once or later.
func ask[R any](ctx context.Context, c *Coordinator, id string, to intent, refused func(code int16) R, do func(g *group, answer chan R)) R {
	answer := make(chan R, 1)
	c.enter(id, to, func(g *group, code int16) {
		if code != 0 {
			answer <- refused(code)
			return
		}
		do(g, answer)
	})
	return await(ctx, answer, refused)
}

// await waits for an answer that is given under the lock, or for nobody to need it any more.
func await[R any](ctx context.Context, answer <-chan R, refused func(code int16) R) R {
	select {
	case a := <-answer:
		return a
	case <-ctx.Done():
		return refused(kerr.CoordinatorNotAvailable.Code)
	}
}
