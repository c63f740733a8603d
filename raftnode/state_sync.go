package raftnode

import (
	"time"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/store"
)

// How the state is synced: see Config.StateSync.
const (
	StateSyncAlways   = "always"
	StateSyncInterval = "interval"
)

// stateOptions are how the node opens its state file.
func (c *Config) stateOptions() store.Options {
	o := store.Options{Child: c.Child, MaxBytes: c.StateMaxBytes, BootID: c.Surroundings.BootID, Watch: c.Surroundings.State}
	if c.StateSync == StateSyncInterval {
		o.Sync = store.SyncInterval
		o.Buffer = true
	}
	return o
}

// syncState takes sync points, as long as the node runs: after an interval, or when
// due says that there were many transactions. Where nothing was changed there is
// nothing to do. What cannot be synced has stopped the node already.
//
// Inline records are written to the file in vain, and are fewest right after some were gathered. While that happens
// often, a point waits for the next such moment, for up to another interval.
func (n *Node) syncState() {
	interval := n.config.StateSyncInterval
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-tick.C:
		case <-n.due:
		case <-n.gathered:
			tick.Reset(interval)
			if buffered, _ := n.store.Buffered(); time.Since(last) < interval && buffered < nearlyDue {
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

// committed is fsm.Owner's Committed.
func (n *Node) committed() {
	if inline := n.fsm.InlineBytes(); n.inlineBytes.Swap(inline)-inline >= gatheredBytes {
		wake.One(n.gathered)
	}
	_, due := n.store.Buffered()
	if due || max(n.store.Unrecorded(), n.bufferedEntries()/entriesPerTransaction) >= uint64(n.config.StateSyncMaxTransactions) {
		wake.One(n.due)
	}
}

const (
	// gatheredBytes are worth moving a sync point for.
	gatheredBytes = 256 << 10
	// nearlyDue leaves room for the next object's records before buffered changes force a point.
	nearlyDue = 11 << 20
)

// entriesPerTransaction is how many buffered entries count as one transaction for StateSyncMaxTransactions, which
// thereby bounds what a start must apply again alike with either StateSync.
const entriesPerTransaction = 256

func (n *Node) bufferedEntries() uint64 {
	from := max(n.syncedFrom.Load(), n.store.Record().Index)
	return max(n.fsm.Applied(), from) - from
}

// held is fsm.Owner's Held. A transaction into memory costs too little to make readers wait for it.
func (n *Node) held() func(urgent bool) {
	if n.config.StateSync == StateSyncInterval {
		return nil
	}
	return n.flusher.hold
}
