// Package copier copies a broker's share of the migrated partitions from their source, at the same offsets.
//
// The [Copier] finds out where each partition continues, and gives it to the fetcher of its leader (fetcher.go). That
// checks the batches (chunk.go), and passes them to a pipeline, which uploads objects in parallel and commits them in
// order (pipeline.go, object.go).
//
// There is one way to recover: a partition that meets any problem is dropped, and begins again from the state. No claim
// is needed, because the state accepts each offset once.
package copier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/migration/copies"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/byterate"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is what a Copier needs of the control plane.
type Plane interface {
	GetLogInfo(context.Context, *ops.GetLogInfoRequest, ...api.Option) (*ops.GetLogInfoResponse, error)
	CommitCopy(context.Context, *ops.CommitCopyRequest, ...api.Option) (*ops.CommitCopyResponse, error)
	DeleteRecords(context.Context, *ops.DeleteRecordsRequest, ...api.Option) (*ops.DeleteRecordsResponse, error)
	UpdateMigration(context.Context, *ops.UpdateMigrationRequest, ...api.Option) (*ops.UpdateMigrationResponse, error)
}

// Config configures a Copier.
type Config struct {
	Source *source.Source
	Copies *copies.Set
	// Leaders returns the brokers that share the work; none while this one must not copy.
	Leaders func(context.Context) cluster.Leaders
	Self    func() (id int32, registered bool)
	// Upload stores an object under a new key. Consumers are about to read one that is at the tail of its logs.
	Upload func(ctx context.Context, content []byte, atTail bool) (key string, err error)

	CommitInterval time.Duration
	BytesPerSecond int64 // 0 is no limit
	Limits         ops.Limits
	Logger         *slog.Logger          // it must limit repeated lines
	Registerer     prometheus.Registerer // may be nil
}

// requestTimeout bounds a request to the source or the control plane.
const requestTimeout = 30 * time.Second

// assignBackoff spaces the searches for partitions that are not being copied.
var assignBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 2 * time.Second}

// Copier copies the partitions that one broker leads.
type Copier struct {
	config  Config
	plane   Plane
	metrics *metrics
	chunks  chan *chunk
	limiter *byterate.Limiter // for all fetchers together
	yielder yielder
	running sync.WaitGroup

	// mu guards the two maps. No other lock of this package is taken while it is held.
	mu         sync.Mutex
	partitions map[ops.LogRef]*partition
	fetching   map[int32]bool // the source's brokers that have a fetcher
}

// partition is one attempt to copy a partition, from one leader.
type partition struct {
	log                 ops.LogRef
	topic               atomic.Pointer[ops.TopicInfo]
	leader, leaderEpoch int32
	dropped             atomic.Bool
	pending             atomic.Int64 // chunks in the pipeline
	backlog             atomic.Int64 // offsets that are still to be fetched; 0 at the tail

	position // for its fetcher alone
}

// New returns a copier, which does nothing before Run.
func New(plane Plane, config Config) *Copier {
	return &Copier{
		config: config, plane: plane, metrics: newMetrics(config.Registerer), chunks: make(chan *chunk),
		limiter: byterate.New(config.BytesPerSecond, fetchWait), partitions: map[ops.LogRef]*partition{}, fetching: map[int32]bool{},
	}
}

// Run copies until ctx ends.
func (c *Copier) Run(ctx context.Context) {
	defer c.running.Wait()
	c.startPipeline(ctx)
	for failures := 0; ctx.Err() == nil; {
		changed := c.config.Copies.Changed()
		copies := slices.DeleteFunc(c.config.Copies.All(), func(t ops.TopicInfo) bool { return !t.Migration.FollowsSource() })
		if err := c.resume(ctx, c.unassigned(c.ownPartitions(ctx, copies))); err != nil {
			c.warn(ctx, err)
			failures++
		} else {
			failures = 0
		}
		c.reviewBacklog()
		if len(copies) == 0 {
			_ = wake.Wait(ctx, changed)
		} else {
			sleep.For(ctx, assignBackoff.Delay(failures))
		}
	}
}

// NoteSmallCommit takes the duration of a commit of this broker's small writes, to which a backlog yields.
func (c *Copier) NoteSmallCommit(took time.Duration) { c.yielder.noteCommit(took, time.Now()) }

func (c *Copier) reviewBacklog() {
	offsets := c.backlog()
	c.yielder.noteBacklog(offsets, time.Now())
	share := 1.0
	if offsets > 0 {
		share = c.yielder.currentShare(time.Now())
	}
	c.metrics.limit.Set(share * float64(c.config.BytesPerSecond))
}

func (c *Copier) backlog() (offsets int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.partitions {
		offsets += p.backlog.Load()
	}
	return offsets
}

func (c *Copier) warn(ctx context.Context, err error) {
	if ctx.Err() == nil {
		c.metrics.errors.Inc()
		c.config.Logger.Warn("migration: cannot copy; retrying", "error", err)
	}
}

// partitionSet is some partitions with their topics.
type partitionSet map[ops.LogRef]*ops.TopicInfo

// ownPartitions returns the partitions of the copies that this broker leads.
func (c *Copier) ownPartitions(ctx context.Context, copies []ops.TopicInfo) partitionSet {
	own := partitionSet{}
	if len(copies) == 0 {
		return own
	}
	leaders := c.config.Leaders(ctx)
	self, _ := c.config.Self()
	for i := range copies {
		for index := range int32(copies[i].Partitions) {
			if leader := leaders.Of(&copies[i], index); leader != nil && leader.ID == self {
				own[ops.LogRef{TopicID: copies[i].TopicID, Partition: index}] = &copies[i]
			}
		}
	}
	return own
}

// unassigned drops the partitions that this broker no longer leads, and returns those of own that are not being copied. A dropped
// partition begins again only when its chunks have left the pipeline, because it continues from what they have committed.
func (c *Copier) unassigned(own partitionSet) partitionSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	for log, p := range c.partitions {
		if topic := own[log]; topic != nil {
			p.topic.Store(topic)
		} else {
			p.dropped.Store(true)
		}
		if p.dropped.Load() && p.pending.Load() == 0 {
			delete(c.partitions, log)
		} else {
			delete(own, log)
		}
	}
	return own
}

// resume reads from the state where each partition continues, and gives it to the fetcher of its leader at the source. The error
// explains one of the partitions that could not begin.
func (c *Copier) resume(ctx context.Context, wanted partitionSet) error {
	if len(wanted) == 0 {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, problem := c.findLeaders(asking, wanted)
	for logs := range slices.Chunk(slices.Collect(maps.Keys(found)), c.config.Limits.Items) {
		state, err := c.plane.GetLogInfo(asking, &ops.GetLogInfoRequest{Requests: logs})
		if err != nil {
			return err
		}
		var ready []*partition
		for i := range state.Responses {
			l := &state.Responses[i]
			p := found[logs[i]]
			switch {
			case l.Error != ops.None || l.Copy.Seal != store.Absent:
			case p.leaderEpoch < l.Copy.SourceLeaderEpoch: // a former leader's log would look truncated
				problem = p.wrapError(errors.New("the source reports a leader with an earlier epoch"))
			default:
				p.position = positionOf(l)
				ready = append(ready, p)
			}
		}
		c.assign(ctx, ready)
	}
	return problem
}

// wrapError adds the name of the partition to an error.
func (p *partition) wrapError(err error) error {
	return fmt.Errorf("%s-%d: %w", p.topic.Load().TopicName, p.log.Partition, err)
}

// findLeaders asks the source for the leaders of the partitions. It leaves out a topic that has another ID there; the Raft leader
// stops that copy.
func (c *Copier) findLeaders(ctx context.Context, wanted partitionSet) (found map[ops.LogRef]*partition, problem error) {
	request := kmsg.NewPtrMetadataRequest()
	topics := map[string]*ops.TopicInfo{}
	for _, t := range wanted {
		if topics[t.TopicName] == nil {
			topics[t.TopicName] = t
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(t.TopicName)})
		}
	}
	client, err := c.config.Source.Client()
	if err != nil {
		return nil, err
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	found = map[ops.LogRef]*partition{}
	for i := range response.Topics {
		t := &response.Topics[i]
		if t.Topic == nil || topics[*t.Topic] == nil {
			continue
		}
		topic := topics[*t.Topic]
		if err := source.CheckTopic(topic, response.ClusterID, t); err != nil {
			problem = err
			continue
		}
		for _, listed := range t.Partitions {
			log := ops.LogRef{TopicID: topic.TopicID, Partition: listed.Partition}
			if wanted[log] != nil && listed.Leader >= 0 {
				found[log] = &partition{log: log, leader: listed.Leader, leaderEpoch: listed.LeaderEpoch}
				found[log].topic.Store(topic)
			}
		}
	}
	if problem == nil && len(found) < len(wanted) {
		problem = kerr.LeaderNotAvailable
	}
	return found, problem
}

// assign registers partitions, and starts a fetcher for each of their leaders that has none.
func (c *Copier) assign(ctx context.Context, partitions []*partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range partitions {
		c.partitions[p.log] = p
		if !c.fetching[p.leader] {
			c.fetching[p.leader] = true
			c.running.Go(func() { (&fetcher{Copier: c, leader: p.leader}).run(ctx) })
		}
	}
}

// ledBy returns a fetcher's partitions in order, and how many fetchers there are. One that gets none must end.
func (c *Copier) ledBy(leader int32) (led []*partition, fetchers int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.partitions {
		if p.leader == leader && !p.dropped.Load() {
			led = append(led, p)
		}
	}
	if len(led) == 0 {
		delete(c.fetching, leader)
	}
	slices.SortFunc(led, func(a, b *partition) int { return a.log.Compare(b.log) })
	return led, len(c.fetching)
}
