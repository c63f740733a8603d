package sessions

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// inheritSession returns the session with which a new leader starts for a broker. It continues from the silence that earlier leaders
// have recorded, so time without a leader is not counted.
func inheritSession(b *store.Broker, now time.Time) session {
	return session{epoch: b.Epoch, lastHeartbeat: now.Add(-time.Duration(b.Silence.Ms) * time.Millisecond), isInherited: true}
}

// recordSilence stores the silence of the brokers from which this leader has had no heartbeat.
func (s *Sessions) recordSilence(ctx context.Context) error {
	var record ops.RecordBrokerSilence
	_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) (err error) {
		if tx.Meta().FeatureLevel >= ops.BrokerSilenceLevel {
			record.Brokers, err = s.markSilent(tx)
		}
		return err
	})
	if err != nil || len(record.Brokers) == 0 {
		return err
	}
	if _, err := s.node.Propose(ctx, &record); err != nil {
		return fmt.Errorf("record the silence of %d brokers: %w", len(record.Brokers), err)
	}
	return nil
}

// markSilent returns the silence of each inherited session, and marks those sessions' brokers for clearSilence.
func (s *Sessions) markSilent(tx *store.ReadTx) (silent []ops.BrokerSilence, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = tx.Brokers(func(id int32, b *store.Broker) bool {
		known := s.brokers[id]
		silentMs := s.config.Clock.Since(known.lastHeartbeat).Milliseconds()
		if known.isInherited && known.epoch == b.Epoch && silentMs > b.Silence.Ms {
			s.markedSilent[id] = true
			silent = append(silent, ops.BrokerSilence{BrokerID: id, BrokerEpoch: b.Epoch, SilentMs: silentMs, Version: b.Silence.Version})
		}
		return true
	})
	return silent, err
}

// clearSilence removes a broker's recorded silence from the state, if there is one or if one may still be committed. It must succeed
// before the broker's heartbeat is acknowledged. heard is the session that the heartbeat starts.
func (s *Sessions) clearSilence(ctx context.Context, id int32, heard session) error {
	// Invariant: the recorded silence never exceeds the time since the broker sent its last acknowledged heartbeat. Otherwise the
	// next leader could fence a broker whose session has not ended. So the session is replaced first, after which this run of Run marks
	// the broker no more. The session is unconfirmed, so that no concurrent heartbeat is acknowledged from memory meanwhile.
	heard.events = 0
	run := s.storeSession(id, heard)
	s.mu.Lock()
	mustClear := s.markedSilent[id]
	s.mu.Unlock()
	_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		b, _, err := tx.Broker(id)
		mustClear = mustClear || b.Silence.Ms > 0
		return err
	})
	if err != nil || !mustClear {
		return err
	}
	clearing := &ops.RecordBrokerSilence{Brokers: []ops.BrokerSilence{{BrokerID: id, BrokerEpoch: heard.epoch}}}
	if _, err := s.node.Propose(ctx, clearing); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run != run { // a run that has begun meanwhile may have inherited the silence
		return raftnode.ErrNotLeader
	}
	delete(s.markedSilent, id)
	return nil
}
