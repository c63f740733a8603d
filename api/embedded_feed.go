package api

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// maxFeedLogs bounds the subscriptions of one feed, at about 16 MiB. A broker that subscribes to more is notified of all logs.
const maxFeedLogs = 1 << 18

// feed is a node's side of one broker's feed. Between two frames it keeps only positions and the subscriptions, and queues nothing. So
// a slow broker gets larger frames, or a reset, and delays nobody. It is not safe for concurrent use.
type feed struct {
	embedded *Embedded
	events   *ops.WatchCursor // nil before the first frame
	facts    feedFacts
	// accessVersion is that of the users and ACLs that were last sent.
	accessVersion uint64
	changes       raftnode.LogChanges
	// logs are the subscriptions, each with the number of the last frame that named it; nil beyond maxFeedLogs.
	logs   map[ops.LogRef]uint64
	frames uint64
	// added are new subscriptions. The next frame lists them as changed, because a commit may have come between the broker's read and
	// its subscription.
	added []ops.LogRef
	// more is set when events are left for the next frame.
	more bool
	// lacksKeys is set while the broker has been sent no keys of the OAuth provider.
	lacksKeys bool
}

func (e *Embedded) newFeed() *feed { return &feed{embedded: e, logs: map[ops.LogRef]uint64{}} }

// subscribe applies the changes of subscriptions in a broker's frame.
func (f *feed) subscribe(r *brokerFrame) {
	for _, log := range r.Unsubscribe {
		delete(f.logs, log)
	}
	if len(f.logs)+len(r.Subscribe) > maxFeedLogs {
		f.logs = nil
	}
	for _, log := range r.Subscribe {
		if f.logs != nil {
			f.logs[log] = 0
		}
	}
	f.added = append(f.added, r.Subscribe...)
}

// nextFrame returns what has changed since the previous frame. If it has to read the state, it waits until that includes minIndex.
func (f *feed) nextFrame(ctx context.Context, minIndex uint64) (frame feedFrame, err error) {
	node := f.embedded.node
	first := f.events == nil
	f.addLogs(&frame)
	facts := feedFacts{
		FeatureLevel:        node.FeatureLevel(),
		Leads:               node.LeaderID() == f.embedded.id,
		Settings:            node.Settings(),
		Lineage:             f.embedded.lineage(),
		QuotaVersion:        f.embedded.QuotaVersion(),
		ShareClientsVersion: f.embedded.ShareClientsVersion(),
	}
	// The archive's floor, the oldest log index that can be restored, changes often, and means nothing to a broker.
	facts.Lineage.Floor = 0
	if first || facts != f.facts {
		f.facts = facts
		frame.Facts = jsonText(facts)
	}
	resendsAccess := first || (f.lacksKeys && f.embedded.oauthKeys() != nil)
	// Most frames follow a commit, which changes neither topics nor ACLs, and need no read transaction.
	if !resendsAccess && !f.more && node.AccessVersion() == f.accessVersion && node.Events() == f.events.Seq() {
		return frame, nil
	}
	_, err = node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: minIndex}, func(tx *store.ReadTx) error {
		return errors.Join(f.addAccess(tx, &frame, resendsAccess), f.addEvents(tx, &frame))
	})
	return frame, err
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // strings, numbers and bytes
	return string(text)
}

// addLogs adds the subscribed logs that have changed to a frame, each of them once.
func (f *feed) addLogs(frame *feedFrame) {
	f.changes = f.embedded.logChanges(f.changes)
	f.frames++
	frame.LogsIndex = int64(f.changes.Index)
	frame.AllLogs = f.changes.Reset
	frame.Logs = f.added
	f.added = nil
	for _, k := range f.changes.Logs {
		log := ops.LogRef{TopicID: k.Topic, Partition: k.Partition}
		named, subscribed := f.logs[log]
		if f.logs == nil || (subscribed && named != f.frames) {
			frame.Logs = append(frame.Logs, log)
		}
		if subscribed {
			f.logs[log] = f.frames
		}
	}
}

// addAccess adds all users and ACLs to a frame if they have changed, or if always is set.
func (f *feed) addAccess(tx *store.ReadTx, frame *feedFrame, always bool) error {
	row, err := tx.Access()
	if err != nil || (!always && row.Version == f.accessVersion) {
		return err
	}
	snapshot, err := f.embedded.guard.Snapshot(tx)
	f.accessVersion = row.Version
	f.lacksKeys = snapshot.OAuthKeys == nil
	frame.Access = jsonText(snapshot)
	frame.AccessIndex = int64(tx.Meta().AppliedIndex)
	return err
}

// addEvents adds the changes of topics and brokers to a frame. At the start, and when the history has been trimmed past the cursor, it
// sends a reset with the current brokers. Topics are not listed, since a broker looks them up when it needs them.
func (f *feed) addEvents(tx *store.ReadTx, frame *feedFrame) (err error) {
	if f.events == nil || f.events.Lost(tx) {
		brokers, err := ops.LiveBrokers(tx)
		if err != nil {
			return err
		}
		f.events = ops.WatchFrom(tx.Meta().AppliedIndex)
		frame.Reset = true
		frame.Events = []ops.WatchEvent{brokers}
	}
	var events []ops.WatchEvent
	events, f.more, err = f.events.Read(tx)
	for _, event := range events {
		event.Partitions = nil
		if len(event.Topics)+len(event.DeletedTopics)+len(event.Brokers) > 0 {
			frame.Events = append(frame.Events, event)
		}
	}
	return err
}

// QuotaVersion returns the version that a stale ListQuotas would return, at the cost of an atomic load.
func (e *Embedded) QuotaVersion() int64 { return e.node.QuotaVersion() }

// ShareClientsVersion returns the version that a stale ListShareClients would return, at the cost of an atomic load.
func (e *Embedded) ShareClientsVersion() int64 { return e.node.ShareClientsVersion() }

// zone returns the configured rack of this node, or else that with which its broker has registered.
func (e *Embedded) zone(ctx context.Context) (rack string, err error) {
	if e.rack != "" {
		return e.rack, nil
	}
	_, err = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(_ int32, b *store.Broker) bool {
			if b.NodeID == e.id && !b.Transient {
				rack = b.Rack
			}
			return true
		})
	})
	return rack, err
}

// feedAnonymousClients holds the anonymous clients that brokers without disks have reported through their feeds.
type feedAnonymousClients struct {
	// mu guards byFeed. No other lock is taken while it is held.
	mu     sync.Mutex
	byFeed map[*feed]anonymousClients
}

// set replaces the report of a feed. An empty one removes the feed.
func (s *feedAnonymousClients) set(f *feed, n anonymousClients) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byFeed == nil {
		s.byFeed = map[*feed]anonymousClients{}
	}
	s.byFeed[f] = n
	if len(n.Strangers) == 0 {
		delete(s.byFeed, f)
	}
}

// addTo merges the brokers' reports into this node's, and truncates the result to the size that one node may send.
func (s *feedAnonymousClients) addTo(n *anonymousClients) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, fed := range s.byFeed {
		n.Strangers = slices.Concat(n.Strangers, fed.Strangers)
		n.More = n.More || fed.More
	}
	if n.Strangers = mergeAnonymousClients(n.Strangers); len(n.Strangers) > access.MaxStrangers {
		n.Strangers = n.Strangers[:access.MaxStrangers]
		n.More = true
	}
}
