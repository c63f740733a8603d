package share

import (
	"container/list"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/deadletter"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is what a Holder needs of the control plane.
type Plane interface {
	ClaimSharePartitions(context.Context, *ops.ClaimSharePartitionsRequest, ...api.Option) (*ops.ClaimSharePartitionsResponse, error)
	PutSharePartitions(context.Context, *ops.PutSharePartitionsRequest, ...api.Option) (*ops.PutSharePartitionsResponse, error)
	GetSharePartitions(context.Context, *ops.GetSharePartitionsRequest, ...api.Option) (*ops.GetSharePartitionsResponse, error)
	ListGroups(context.Context, *ops.ListGroupsRequest, ...api.Option) (*ops.ListGroupsResponse, error)
}

// Config configures a Holder.
type Config struct {
	// MaxSessions bounds the share sessions of the broker.
	MaxSessions int
	// BufferBytes bounds the batches that are read ahead of the members. Each waiting fetch may exceed it by one batch.
	BufferBytes int64
	// Limits are those of the control plane: wider requests are split.
	Limits ops.Limits
	// Brokers returns the brokers in service, ordered by id, as far as this one knows.
	Brokers func(context.Context) []cluster.Broker
	// Topic returns a topic that has the partition; nil if there is none.
	Topic func(ctx context.Context, id store.TopicID, partition int32) (*ops.TopicInfo, error)
	// Settings returns those of a group, by a read that is linearizable unless the options say otherwise.
	Settings func(ctx context.Context, groupID string, options ...api.Option) (Settings, error)
	// DeadLetterTopic returns the topic of a name, or why it takes no dead letters now.
	DeadLetterTopic func(ctx context.Context, name string) (deadletter.Topic, error)
	// Failed counts records of a group by event: rejected, exhausted or dead_lettered. It must not block, and may be nil.
	Failed func(groupID string, topic store.TopicID, event string, records int64)
	// Members returns those of a group.
	Members func(ctx context.Context, groupID string) ([]group.ShareMember, error)
	// Offsets looks up one timestamp of ListOffsets in partitions, each of the topic with the same index.
	Offsets func(ctx context.Context, topics []*ops.TopicInfo, partitions []int32, timestamp int64) []*read.Lookup

	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Settings are those of a group.
type Settings struct {
	group.ShareSettings
	DeadLetters deadletter.Settings
}

// Client is the sender of a request, as the broker sees it.
type Client interface {
	// Resolve returns the topic of a partition, or the error code for the client.
	Resolve(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16)
	// MayRead reports whether the client still has the permission. It does not block, and may be called from any goroutine.
	MayRead(topic string) bool
	// Peer says who it is.
	Peer() Peer
	// InTheWay reports whether the request holds memory that other requests wait for.
	InTheWay() bool
	// Counter returns a function that receives the record bytes of each partition in a response.
	Counter(ctx context.Context) (count func(topic *ops.TopicInfo, bytes int))
}

// Holder serves the partitions of share groups that its broker leads. It is safe for concurrent use.
type Holder struct {
	plane    Plane
	reader   *read.Reader
	config   Config
	metrics  *metrics
	writer   writer
	unpinner unpinner
	roster   roster
	produced producedLogs

	archiveTurns    *semaphore.Weighted // of all groups
	archiveFailures lograte.Lines

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	// mu guards the fields below, all groups with their members and partitions, and the queues of writer and unpinner. It is taken
	// after the unpinner's order, and is not held during a call to the control plane or a read of records.
	mu             sync.Mutex
	self           identity
	leaving        bool // HandOver was called
	paused         bool // from Pause until Resume
	hasPeers       bool // other brokers were in service when that was last checked
	groups         map[string]*shareGroup
	moves          map[ops.LogRef]*move
	sessions       int
	sessionEntries int   // partitions in all sessions
	partitions     int64 // in all groups
	buffered       int64 // bytes
}

// identity is the broker's registration; zero while it is out of service.
type identity struct {
	serving bool
	id      int32
	epoch   int64
}

// shareGroup is the part of a group that is on this broker.
type shareGroup struct {
	holder       *Holder
	id           string
	settings     group.ShareSettings
	settingsAsOf time.Time
	members      map[string]*member // those with a session
	partitions   map[ops.LogRef]*partition
	waiting      list.List // of *fetch, oldest first
	feed         feed
	archive      archive
	isolatedAt   time.Time // when a record last had the first of its two attempts alone
}

// New starts a Holder, which holds nothing before Serve. The caller closes it before the reader.
func New(plane Plane, reader *read.Reader, config Config) *Holder {
	h := &Holder{plane: plane, reader: reader, config: config, groups: map[string]*shareGroup{}, moves: map[ops.LogRef]*move{}}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.produced.logs = map[ops.LogRef]*producedLog{}
	h.metrics = newMetrics(config.Registerer, h)
	h.writer = writer{holder: h, wake: make(chan struct{}, 1)}
	h.unpinner = unpinner{holder: h, wake: make(chan struct{}, 1), pending: map[ops.SharePartition]struct{}{}}
	h.unpinner.order = semaphore.NewWeighted(wholeOrder)
	h.archiveTurns = semaphore.NewWeighted(maxTurns)
	h.archiveFailures.For = time.Minute
	h.roster.known.Store(&members{})
	h.running.Go(h.writer.run)
	h.running.Go(h.unpinner.run)
	h.running.Go(h.checkRegularly)
	return h
}

// Serve lets the broker claim partitions under a registration.
func (h *Holder) Serve(brokerID int32, brokerEpoch int64) {
	h.become(identity{true, brokerID, brokerEpoch})
}

// Leave forgets all locks, because other brokers are about to claim the partitions.
func (h *Holder) Leave() { h.become(identity{}) }

func (h *Holder) become(self identity) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.self == self {
		return
	}
	h.self = self
	for _, g := range h.groups {
		for _, p := range g.partitions {
			p.forget()
		}
	}
	clear(h.unpinner.pending) // pins end with the registration
}

// Close ends the waits of all requests, and of the holder's own work. It is idempotent.
func (h *Holder) Close() {
	h.Leave()
	h.stop()
	h.running.Wait()
}

// group returns a group, which it creates if this broker has nothing of it.
func (h *Holder) group(id string) *shareGroup {
	g := h.groups[id]
	if g == nil {
		g = &shareGroup{holder: h, id: id, members: map[string]*member{}, partitions: map[ops.LogRef]*partition{}}
		g.archive.turns = semaphore.NewWeighted(maxGroupTurns)
		h.groups[id] = g
	}
	return g
}

// Configure applies the settings that were just stored for a group. Otherwise they take up to a second to be noticed.
func (h *Holder) Configure(groupID string, settings Settings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if g := h.groups[groupID]; g != nil {
		g.configure(settings.ShareSettings, time.Now())
		g.archive.configure(settings.DeadLetters, time.Now())
	}
}

// configure applies a group's settings as of a time, so that a slow read cannot bring back older ones. Buffered batches were
// chosen by the isolation level, so they go when that changes.
func (g *shareGroup) configure(settings group.ShareSettings, asOf time.Time) {
	if asOf.Before(g.settingsAsOf) {
		return
	}
	before := g.settings
	g.settings = settings
	g.settingsAsOf = asOf
	if before == settings {
		return
	}
	for _, p := range g.partitions {
		if before.ReadCommitted != settings.ReadCommitted {
			p.buffer.clear()
			p.logEnd = unknownOffset
		}
		p.offer()
	}
}
