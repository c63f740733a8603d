// Package offsetsfeed keeps the topic __consumer_offsets in sync with the groups and offsets in the state, for tools that read the topic.
// The feed runs on the leader, and no request waits for the feed. A session is one leader's work on the topic, in cycles of one second.
// DESIGN.md explains why the topic is complete after any failure.
//
// A session's contents are the latest value of each key in the topic. A group is due if the next cycle must compare the group with the
// contents. To replay is to read the topic's records into the contents. Inline records are stored in the Raft log instead of in an object.
// The state is the control plane's Raft-replicated metadata.
//
//	feed.go      the cycle, and when a new session starts
//	changes.go   which groups a cycle must compare
//	contents.go  the topic's current values; replay.go: reading the values from the topic
//	compare.go   the records that are missing from the topic; records.go: their format
//	append.go    writing the records
package offsetsfeed

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// interval is the pause before each cycle. A cycle writes each key at most once, so interval is also the minimum time between two records
// with the same key.
const interval = time.Second

// Config holds the feed's dependencies on its node. All fields are required.
type Config struct {
	// State reads the node's own state.
	State ops.Reader
	// WatchGroups reports the groups that change in that state.
	WatchGroups func(changed func([]store.GroupChange)) (stop func())
	// Commit must fail unless this node is the leader. If Commit forwarded the request, a deposed leader could append old offsets after the
	// next leader's newer offsets.
	Commit func(context.Context, *ops.CommitFileRequest) (*ops.CommitFileResponse, error)
	// ReadOnly returns an error while the cluster accepts no writes.
	ReadOnly func() error
	Objects  objectstore.Store
	// Prefix returns the key prefix of the cluster's objects.
	Prefix   func() string
	Settings ops.Settings
	// InlineMaxBytes is the largest size of records that are committed inline, in the Raft log, instead of in an object.
	InlineMaxBytes int
}

// Feed is the worker that fills the topic. Calls of Run must not overlap.
type Feed struct {
	config  Config
	worker  *worker.Worker
	keys    objectKeys
	written prometheus.Counter
	session *session // nil unless this node leads, and the topic exists
	// ordinary is the last topic that reportOrdinary logged: a regular topic from an earlier release that has the feed's name.
	ordinary store.TopicID
}

// New returns a feed that does not run yet.
func New(config Config, deps worker.Deps) *Feed {
	m := worker.Metrics{Prefix: "offsets_feed", Registerer: deps.Registerer}
	w := worker.New("offsets-feed", m, deps)
	return &Feed{
		config: config, worker: w, keys: newObjectKeys(w.Clock.Now()),
		written: m.Counter("records_total", "Records that this node has appended to __consumer_offsets as the leader."),
	}
}

// Run fills the topic whenever the topic exists, until ctx ends. Call Run once per term of leadership.
func (f *Feed) Run(ctx context.Context) {
	defer f.endSession()
	f.worker.Repeat(ctx, func() (time.Duration, error) {
		// The pause comes first, so that it also follows a failed cycle, and the last cycle of the previous leader.
		if err := sleep.By(ctx, f.worker.Clock, interval); err != nil {
			return 0, err
		}
		return 0, f.update(ctx)
	})
}

// update runs one cycle if the topic exists. A new session starts if the topic was replaced, or has lost records.
func (f *Feed) update(ctx context.Context) error {
	topic, err := f.findTopic()
	if err != nil {
		return err
	}
	if f.session != nil && !f.session.canContinue(topic) {
		f.endSession()
	}
	if topic == nil {
		return nil
	}
	if f.session == nil {
		f.session = f.newSession(topic)
	}
	return f.worker.Once(ctx, func(ctx context.Context) error { return f.session.cycle(ctx, topic) })
}

func (f *Feed) endSession() {
	if f.session != nil {
		f.session.stop()
		f.session = nil
	}
}

// feedTopic describes __consumer_offsets at the start of a cycle.
type feedTopic struct {
	id          store.TopicID
	takesInline bool
	partitions  []logRange
}

// logRange is the log start offset and the high watermark of a partition.
type logRange struct{ start, end int64 }

// findTopic returns the ID and the offset ranges of __consumer_offsets. The result is nil if the cluster is read-only, if the topic does
// not exist, or if the name belongs to a regular topic from an earlier release, which the feed must not fill.
func (f *Feed) findTopic() (topic *feedTopic, _ error) {
	if f.config.ReadOnly() != nil {
		return nil, nil
	}
	err := f.config.State(func(tx *store.ReadTx) error {
		id, exists, err := tx.TopicByName(topicname.Offsets)
		if err != nil || !exists {
			return err
		}
		row, _, err := tx.Topic(id)
		if err != nil || !row.OffsetsFeed {
			f.reportOrdinary(id, &row)
			return err
		}
		// While the object store is unavailable, inline records accumulate in the state. Leave that capacity to producers.
		hasCapacity := tx.Meta().Totals.InlineBytes < f.config.Settings.InlineBytes/2
		topic = &feedTopic{id: id, takesInline: hasCapacity && ops.TakesInline(row.Config)}
		return tx.LogsOfTopic(id, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
			topic.partitions = append(topic.partitions, logRange{l.LogStartOffset, l.HighWatermark})
			return true, nil
		})
	})
	return topic, err
}

// reportOrdinary warns, once per topic ID, that a regular topic named __consumer_offsets from an earlier release gets no offsets. A
// classic topic, which is stored in brokers' local logs, gets no warning, because the classic brokers fill the topic.
func (f *Feed) reportOrdinary(id store.TopicID, row *store.Topic) {
	if row.Origin == store.OriginDiskless && id != f.ordinary {
		f.ordinary = id
		f.worker.Logger.Warn("this topic is a regular topic from an earlier release, and receives no offsets; "+
			"delete it and create it again if tools need to read offsets from it", "topic", topicname.Offsets)
	}
}

// session is one leader's in-memory knowledge of one topic. Nothing is persisted: the next session reads the topic and the state again.
type session struct {
	*Feed
	topicID store.TopicID
	// known holds, for each partition, the offset range whose records are in contents.
	known    []logRange
	contents contents
	changes  *changes
	stop     func() // ends the reports to changes
}

// newSession starts a session that knows none of the topic's records yet, and subscribes the session to changes of groups.
func (f *Feed) newSession(topic *feedTopic) *session {
	s := &session{Feed: f, topicID: topic.id, contents: newContents(), changes: newChanges()}
	for _, p := range topic.partitions {
		s.known = append(s.known, logRange{p.start, p.start})
	}
	s.stop = f.config.WatchGroups(s.changes.report)
	return s
}

// canContinue reports whether the session is still valid. A session is invalid if the topic was deleted or replaced, or if a log start
// offset has moved, because the lost records must be written again. topic may be nil.
func (s *session) canContinue(topic *feedTopic) bool {
	if topic == nil || topic.id != s.topicID || len(topic.partitions) != len(s.known) {
		return false
	}
	for i, p := range topic.partitions {
		if p.start != s.known[i].start {
			return false
		}
	}
	return true
}

// cycle replays the topic's records that the session does not know, compares the due groups with the topic, and appends the differences.
func (s *session) cycle(ctx context.Context, topic *feedTopic) (err error) {
	defer func() {
		if err != nil { // it is unknown which groups were completed
			s.changes.markAllDue()
		}
	}()
	if err := s.replay(ctx, topic); err != nil {
		return err
	}
	// A new round makes all keys unconfirmed. An offset of a compared group that stays unconfirmed gets a tombstone.
	s.contents.round++
	groups, err := s.changes.take(s.config.State, &s.contents)
	if err != nil {
		return err
	}
	c := comparison{session: s, groups: groups}
	for len(c.groups) > 0 {
		if err := s.config.State(c.advance); err != nil {
			return err
		}
		// Keep collecting records until they fill an object, or no group is left.
		if c.bytes < objectBytes && len(c.groups) > 0 {
			continue
		}
		if err := s.appendRecords(ctx, topic, c.records); err != nil {
			return err
		}
		c.records = nil
		c.bytes = 0
	}
	return nil
}
