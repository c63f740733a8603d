package survey

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Schedule is when the leader's workers clean up, by this node's configuration.
type Schedule struct{ Purge, Clean Pace }

// Pace is that of one worker; the zero value is a worker that does not run.
type Pace struct {
	Grace    time.Duration // how long it leaves its work alone on purpose
	Interval time.Duration // between its cycles
}

// Backlog is what waits for one kind of work.
type Backlog struct {
	Kind  string        `json:"kind" doc:"purge: deleted topics. clean: objects without batches. prune: topics whose batches await tiered storage. switch: topics that are becoming diskless. transaction: open transactions; listed only if there are any."`
	Count int64         `json:"count"`
	Late  bool          `json:"late" doc:"True if any item is overdue."`
	Items []WaitingItem `json:"items" doc:"Overdue items first, then the oldest."`
}

// WaitingItem is a topic, an object or a transaction that waits.
type WaitingItem struct {
	Name       string `json:"name" doc:"An object is identified by its file ID; its key is visible to brokers only."`
	Partitions int64  `json:"partitions" doc:"Pending partitions; 0 for an object."`
	Bytes      int64  `json:"bytes" doc:"-1 for a switch or a transaction."`
	Since      int64  `json:"since" doc:"Unix ms. The state does not record when a switch started, so this is when a scan first saw it."`
	DueAt      int64  `json:"due_at" doc:"Unix ms when it becomes due; -1 if it depends on something other than the nodes."`
	Late       bool   `json:"late" doc:"Overdue by ten minutes plus two cycles of its worker, or its pruning needs operator action."`
}

// slack covers a change of leader, and the wait for clocks after a start.
const slack = 10 * time.Minute

// withDueTime sets when an item is due, given the time from which the worker may process it.
func (p Pace) withDueTime(item WaitingItem, fromMs, nowMs int64) WaitingItem {
	item.DueAt = unknown
	if p.Interval > 0 {
		item.DueAt = fromMs + p.Grace.Milliseconds()
		item.Late = nowMs > item.DueAt+(2*p.Interval+slack).Milliseconds()
	}
	return item
}

func (b *Backlog) add(item WaitingItem) {
	b.Count++
	b.Late = b.Late || item.Late
	b.Items = append(b.Items, item)
}

// as names the backlog and puts it in order.
func (b *Backlog) as(kind string) Backlog {
	slices.SortStableFunc(b.Items, func(x, y WaitingItem) int {
		switch {
		case x.Late == y.Late:
			return cmp.Compare(x.Since, y.Since)
		case x.Late:
			return -1
		}
		return 1
	})
	b.Kind = kind
	return *b
}

func (w *walk) addWaiting(t *store.Topic, sum *topicSum) {
	if t.Deleted {
		item := WaitingItem{Name: t.Name, Partitions: t.Logs, Bytes: sum.Bytes, Since: t.DeletedAt}
		w.purge.add(w.schedule.Purge.withDueTime(item, max(t.PurgeAt, sum.purgeFrom), w.now()))
		return
	}
	if sum.prune.Partitions > 0 {
		w.prune.add(sum.prune)
	}
	if sum.switching > 0 {
		since := cmp.Or(w.before.switching[t.Name], w.now())
		w.found.switching[t.Name] = since
		w.switching.add(WaitingItem{Name: t.Name, Partitions: sum.switching, Bytes: unknown, Since: since, DueAt: unknown})
	}
}

// addUnpruned counts a log whose batches are to go once tiered storage has them. How much it has
// already, only the leader knows.
func (item *WaitingItem) addUnpruned(tx *store.ReadTx, t *store.Topic, k store.LogKey, l *store.Log) error {
	waits, blocked, err := ops.AwaitsPrune(tx, t, k, l)
	if err != nil || !waits {
		return err
	}
	oldest := tx.Batches(l, l.LogStartOffset)
	if !oldest.Next() {
		return oldest.Err()
	}
	if since := oldest.Batch().LogAppendTimestamp; item.Partitions == 0 || since < item.Since {
		item.Since = since
	}
	item.Name = t.Name
	item.DueAt = unknown
	item.Late = item.Late || blocked
	item.Partitions++
	item.Bytes += l.ByteSize
	return nil
}

// files reads the oldest alone: the state has them in that order, and their number.
func (w *walk) files() error {
	return w.read(func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		if err != nil {
			return err
		}
		err = tx.DeletingFiles(math.MaxInt64, func(f *store.File) bool {
			item := WaitingItem{Name: fmt.Sprint("file ", f.ID), Bytes: f.Size, Since: f.MarkedForDeletionAt}
			from := max(item.Since, holds.Until(item.Since)-w.schedule.Clean.Grace.Milliseconds()) // a held file is not late
			w.clean.add(w.schedule.Clean.withDueTime(item, from, w.now()))
			return w.clean.Count < MaxRows
		})
		w.clean.Count = tx.Meta().Totals.FilesDeleting
		return err
	})
}

// transactions reads the oldest alone, like files.
func (w *walk) transactions() error {
	return w.read(func(tx *store.ReadTx) error {
		err := tx.OpenTransactions(func(id string, t *store.Transaction) bool {
			item := WaitingItem{Name: id, Partitions: t.Partitions, Bytes: unknown, Since: t.StartedAt}
			w.open.add(Pace{Grace: time.Duration(t.TimeoutMs) * time.Millisecond, Interval: time.Second}.withDueTime(item,
				item.Since, w.now()))
			return w.open.Count < MaxRows
		})
		w.open.Count = tx.Meta().Totals.OpenTransactions
		return err
	})
}
