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

// maxFeedLogs bounds the subscriptions of one feed, at about 16 MiB. A broker that wants more is told of all logs.
const maxFeedLogs = 1 << 18

// feed is a node's side of one broker's feed. Between two frames it keeps only positions and the subscriptions, so a
// slow broker gets larger frames, or a reset, and delays nobody. It is for one goroutine.
type feed struct {
	embedded *Embedded
	events   *ops.WatchCursor // nil before the first frame
	facts    feedFacts
	version  uint64 // of users and ACLs
	changes  raftnode.LogChanges
	// logs are the subscriptions, each with the number of the last frame that named it; nil beyond maxFeedLogs.
	logs   map[ops.LogRef]uint64
	frames uint64
	// added are subscriptions that the next frame names: they may have changed since the broker looked.
	added []ops.LogRef
	// more is set when events are left for the next frame.
	more bool
}

func (e *Embedded) newFeed() *feed { return &feed{embedded: e, logs: map[ops.LogRef]uint64{}} }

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

// next is what has changed since the frame before; the first one waits for a state that has minIndex.
func (f *feed) next(ctx context.Context, minIndex uint64) (frame feedFrame, err error) {
	node := f.embedded.node
	first := f.events == nil
	f.addLogs(&frame)
	facts := feedFacts{
		node.FeatureLevel(), node.LeaderID() == f.embedded.id, node.Settings(), f.embedded.lineage(), f.embedded.QuotaVersion(),
		f.embedded.ShareClientsVersion(),
	}
	facts.Lineage.Floor = 0
	if first || facts != f.facts { // the floor moves often, and means nothing to a broker
		f.facts = facts
		frame.Facts = jsonText(facts)
	}
	if !first && !f.more && node.AccessVersion() == f.version && node.Events() == f.events.Seq() {
		return frame, nil
	}
	_, err = node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: minIndex}, func(tx *store.ReadTx) error {
		return errors.Join(f.addAccess(tx, &frame, first), f.addEvents(tx, &frame))
	})
	return frame, err
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // strings, numbers and bytes
	return string(text)
}

func (f *feed) addLogs(frame *feedFrame) {
	f.changes = f.embedded.logChanges(f.changes)
	f.frames = f.frames + 1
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

func (f *feed) addAccess(tx *store.ReadTx, frame *feedFrame, first bool) error {
	row, err := tx.Access()
	if err != nil || (!first && row.Version == f.version) {
		return err
	}
	snapshot, err := f.embedded.guard.Snapshot(tx)
	f.version = row.Version
	frame.Access = jsonText(snapshot)
	frame.AccessIndex = int64(tx.Meta().AppliedIndex)
	return err
}

// addEvents begins at the present state, with its brokers and none of its topics.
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

// QuotaVersion is the version that a stale ListQuotas would return, at the cost of an atomic load.
func (e *Embedded) QuotaVersion() int64 { return e.optional.quotaVersion() }

// ShareClientsVersion is the version that a stale ListShareClients would return, at the cost of an atomic load.
func (e *Embedded) ShareClientsVersion() int64 { return e.optional.shareClientsVersion() }

// zone is the configured rack of this node, or else that with which its broker has registered.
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

// fedStrangers are the anonymous clients of the brokers that this node feeds.
type fedStrangers struct {
	mu     sync.Mutex
	byFeed map[*feed]note
}

// set forgets a feed for an empty note.
func (s *fedStrangers) set(f *feed, n note) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byFeed == nil {
		s.byFeed = map[*feed]note{}
	}
	s.byFeed[f] = n
	if len(n.Strangers) == 0 {
		delete(s.byFeed, f)
	}
}

// addTo keeps a note within the size of one node's.
func (s *fedStrangers) addTo(n *note) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, fed := range s.byFeed {
		n.Strangers = slices.Concat(n.Strangers, fed.Strangers)
		n.More = n.More || fed.More
	}
	if n.Strangers = sumStrangers(n.Strangers); len(n.Strangers) > access.MaxStrangers {
		n.Strangers = n.Strangers[:access.MaxStrangers]
		n.More = true
	}
}
