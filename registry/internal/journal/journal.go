package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/store"
)

// Topic is the name of the topic. Only its partition 0 is used.
const Topic = topicname.Schemas

// Plane provides what Kafka's protocol does not: the current end of the log, whether the topic is a copy or in the trash, and the
// highest schema id.
type Plane interface {
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	RecordSchemaID(context.Context, *ops.RecordSchemaIDRequest, ...api.Option) (*ops.RecordSchemaIDResponse, error)
}

// Config has what a journal depends on. Only Registerer may be nil.
type Config struct {
	Plane      Plane
	Lineage    func() store.Lineage
	Dial       func() (net.Conn, error)
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// View is the registry's state after a Sync. Its index goes on to follow the log.
type View struct {
	*index.Index
	// ReadOnly is why the topic accepts no records, or nil.
	ReadOnly error
	// Copying says that the topic follows that of another registry, which may have newer records.
	Copying bool

	topic   store.TopicID // zero if there is none
	lineage store.Lineage
	marker  records.Marker // as of the Sync
	began   int64          // the number of the Sync
}

// Journal is safe for concurrent use.
type Journal struct {
	config  Config
	client  client
	metrics *metrics
	skipped lograte.Lines
	view    atomic.Pointer[View]
	syncs   atomic.Int64 // that have begun

	reading  *semaphore.Weighted // guards the following
	synced   int64               // the number of the latest sync that succeeded
	follower follower

	writing *semaphore.Weighted // guards the following
	refused refusedGeneration
	// sawTrashedCopy is when a migrated topic was last found in the trash.
	sawTrashedCopy time.Time
	// awaited is the marker of the batch in flight, until it has been read back.
	awaited atomic.Pointer[records.Marker]

	checkingTrash *semaphore.Weighted // guards the following
	trash         trashCheck

	// recorded is what the control plane was last told of an index's ids.
	recorded atomic.Pointer[recordedIDs]
}

// refusedGeneration is the latest generation that a batch was refused for, in the history of index.
type refusedGeneration struct {
	index      *index.Index
	generation int64
	syncs      int64 // that had begun by then
}

// follower is a position in one history of the topic, with the index up to there.
type follower struct {
	topic    store.TopicID
	epoch    int32
	index    *index.Index
	start    int64 // of the log
	offset   int64
	caughtUp time.Time // by the wall clock, which also counts while the machine sleeps
}

// maxAbsence is how long a follower may be behind before it starts anew, because compaction may have removed tombstones
// that it has not read. They stay for a day by default.
const maxAbsence = time.Hour

// loggedSkips is how many skipped records in a row are logged. All are counted.
const loggedSkips = 20

// New returns a journal with an empty index.
func New(config Config) *Journal {
	j := &Journal{config: config, client: client{config.Dial}, reading: semaphore.NewWeighted(1), writing: semaphore.NewWeighted(1)}
	j.checkingTrash = semaphore.NewWeighted(1)
	j.skipped.Burst = loggedSkips
	j.view.Store(&View{Index: index.New()})
	j.metrics = newMetrics(config.Registerer, j)
	return j
}

// Current returns the view of the latest Sync, without any call.
func (j *Journal) Current() *View { return j.view.Load() }

var retries = backoff.Policy{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// Sync returns a view with every change that any broker had acknowledged before the call. It retries until ctx ends.
func (j *Journal) Sync(ctx context.Context) (*View, error) { return j.syncSince(ctx, j.syncs.Load()) }

// SyncPaced is Sync, but first waits for the next multiple of an interval. All callers within one interval therefore share a sync.
func (j *Journal) SyncPaced(ctx context.Context, interval time.Duration) (*View, error) {
	begun := j.syncs.Load()
	if err := sleep.For(ctx, time.Until(time.Now().Truncate(interval).Add(interval))); err != nil {
		return nil, err
	}
	return j.syncSince(ctx, begun)
}

func (j *Journal) syncSince(ctx context.Context, begun int64) (*View, error) {
	var failure error
	for retry := 0; ; retry++ {
		err := j.syncAfter(ctx, begun)
		if err == nil {
			return j.Current(), nil
		}
		if failure == nil || ctx.Err() == nil {
			failure = err
		}
		if retries.Wait(ctx, retry) != nil {
			return nil, fmt.Errorf("cannot read the topic %s: %w", Topic, failure)
		}
	}
}

// syncAfter lets all callers that wait together share one sync: any will do that began after they did.
func (j *Journal) syncAfter(ctx context.Context, begun int64) error {
	if err := j.reading.Acquire(ctx, 1); err != nil {
		return err
	}
	defer j.reading.Release(1)
	if j.synced > begun {
		return nil
	}
	number := j.syncs.Add(1)
	if err := j.catchUp(ctx, number); err != nil {
		return err
	}
	j.synced = number
	return nil
}

func (j *Journal) catchUp(ctx context.Context, number int64) error {
	topic, err := j.config.Plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: Topic})
	if err != nil {
		return err
	}
	f, lineage := &j.follower, j.config.Lineage()
	absent := !f.caughtUp.IsZero() && time.Since(f.caughtUp) > maxAbsence
	if f.index == nil || f.topic != topic.TopicID || f.epoch != lineage.LeaderEpoch || absent {
		*f = follower{topic: topic.TopicID, epoch: lineage.LeaderEpoch, index: index.New()}
	}
	if len(topic.Logs) > 0 {
		f.skipTo(topic.Logs[0].LogStartOffset)
		if err := j.readTo(ctx, topic.Logs[0].HighWatermark); err != nil {
			return err
		}
	}
	f.caughtUp = time.Now().Round(0)
	j.view.Store(&View{
		Index: f.index, ReadOnly: readOnly(topic, lineage), topic: f.topic, lineage: lineage, marker: f.index.Marker(), began: number,
		Copying: topic.Migration.FollowsSource(),
	})
	return nil
}

// skipTo forgets the records that were deleted, so that this broker agrees with those that start later. It keeps the marker.
func (f *follower) skipTo(start int64) {
	if start <= f.start {
		return
	}
	if f.offset > f.start {
		marker := f.index.Marker()
		f.index = index.New()
		f.index.Apply([]index.Entry{index.Prepare(records.OfMarker(&marker))})
	}
	f.start = start
	f.offset = start
}

var (
	errMigrating    = errors.New("the topic " + Topic + " is being migrated; the registry accepts changes after cpnode migrate switch")
	errNotCompacted = errors.New("retention would delete schemas; set cleanup.policy=compact on the topic " + Topic)
)

func readOnly(topic *ops.DescribeTopicResponse, lineage store.Lineage) error {
	switch {
	case !topic.Migration.AcceptsWrites():
		return errMigrating
	case topic.Error == ops.None && topic.Config[cleanupPolicy] != compact:
		return errNotCompacted
	}
	return ops.NotOwner(lineage)
}
