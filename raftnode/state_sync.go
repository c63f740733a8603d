package raftnode

import (
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/store"
)

// These are the values of Config.StateSync.
const (
	StateSyncAlways   = "always"
	StateSyncInterval = "interval"
)

// stateOptions returns the options for opening the state file.
func (c *Config) stateOptions() store.Options {
	o := store.Options{Child: c.Child, MaxBytes: c.StateMaxBytes, BootID: c.Surroundings.BootID, Watch: c.Surroundings.State}
	if c.StateSync == StateSyncInterval {
		o.Sync = store.SyncInterval
		o.Buffer = true
	}
	return o
}

// syncState makes the state durable, until the node stops. It syncs every StateSyncInterval if anything has changed, and
// earlier when syncDue is signalled. Acknowledged writes do not depend on it, because they are durable in the raft log.
// Errors are only logged, since the state machine stops the node itself if a sync fails fatally.
//
// Writing inline records to the state file is wasted work, because they soon move to the object store. The state has the
// fewest right after such a move. While moves are frequent, a sync is therefore postponed to the next one, by up to
// another interval.
func (n *Node) syncState() {
	interval := n.config.StateSyncInterval
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-tick.C:
		case <-n.syncDue:
		case <-n.inlineDropped:
			tick.Reset(interval)
			if buffered, _ := n.store.Buffered(); time.Since(last) < interval && buffered < nearlyDueBytes {
				continue
			}
		case <-n.ctx.Done():
			return
		}
		if buffered, _ := n.store.Buffered(); buffered == 0 && n.store.Unrecorded() == 0 {
			continue
		}
		n.syncedFrom.Store(n.fsm.Applied())
		last = time.Now()
		if err := n.fsm.Sync(); err != nil {
			n.logger.Warn("cannot sync the state to disk", "error", err)
			continue
		}
		n.metrics.syncTime.Observe(time.Since(last).Seconds())
	}
}

// onStateCommitted implements fsm.Owner.Committed. It runs after each transaction, and wakes syncState if a sync is due
// or would be cheap.
func (n *Node) onStateCommitted() {
	inline := n.fsm.InlineBytes()
	dropped := n.inlineBytes.Swap(inline) - inline
	if dropped >= inlineDropThreshold {
		wake.One(n.inlineDropped)
	}
	_, due := n.store.Buffered()
	if due || max(n.store.Unrecorded(), n.bufferedEntries()/entriesPerTransaction) >= uint64(n.config.StateSyncMaxTransactions) {
		wake.One(n.syncDue)
	}
}

const (
	// inlineDropThreshold is how many bytes of inline records a transaction must remove to be worth rescheduling a sync.
	inlineDropThreshold = 256 << 10
	// nearlyDueBytes is the amount of buffered changes from which a sync is no longer postponed. It leaves room for the
	// next object's records before the store forces one.
	nearlyDueBytes = 43 << 20
)

// entriesPerTransaction is how many buffered entries count as one transaction towards StateSyncMaxTransactions. That
// setting thus bounds the replay at startup similarly in both StateSync modes.
const entriesPerTransaction = 256

// bufferedEntries returns how many entries have been applied since the last sync began.
func (n *Node) bufferedEntries() uint64 {
	from := max(n.syncedFrom.Load(), n.store.Record().Index)
	return max(n.fsm.Applied(), from) - from
}

// heldCallback returns the function for fsm.Owner.Held. With StateSyncInterval it returns nil, so that no transaction is
// kept open: one that only writes to memory is too cheap to make readers wait for it.
func (n *Node) heldCallback() func(urgent bool) {
	if n.config.StateSync == StateSyncInterval {
		return nil
	}
	return n.flusher.hold
}
