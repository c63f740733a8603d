package survey

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Schedule describes when the leader's cleanup workers run, according to this node's configuration.
type Schedule struct{ Purge, Clean Pace }

// Pace is the timing of one worker. The zero value means that the worker does not run.
type Pace struct {
	Grace    time.Duration // how long the worker deliberately waits before it processes an item
	Interval time.Duration // the time between its cycles
}

// Backlog lists the items that await one kind of work.
type Backlog struct {
	Kind  string        `json:"kind" doc:"purge: deleted topics. clean: objects without batches. prune: topics whose batches await tiered storage. switch: topics that are becoming diskless. transaction: open transactions; listed only if there are any."`
	Count int64         `json:"count"`
	Late  bool          `json:"late" doc:"True if any item is overdue."`
	Items []WaitingItem `json:"items" doc:"Overdue items first, then the oldest."`

	Matching   int64 `json:"matching,omitzero" doc:"The length of items without offset and limit; absent = 0."`
	Incomplete bool  `json:"incomplete,omitzero" doc:"The scan has read only the oldest 1,000 items of the cluster."`
}

// The kinds of backlog whose items are not topics.
const (
	kindClean       = "clean"
	kindTransaction = "transaction"
)

// WaitingItem is a topic, an object or a transaction in a Backlog.
type WaitingItem struct {
	Name       string `json:"name" doc:"An object is identified by its file ID; its key is visible to brokers only."`
	Partitions int64  `json:"partitions" doc:"Pending partitions; 0 for an object."`
	Bytes      int64  `json:"bytes" doc:"-1 for a switch or a transaction."`
	Since      int64  `json:"since" doc:"Unix ms. The state does not record when a switch started, so this is when a scan first saw it."`
	DueAt      int64  `json:"due_at" doc:"Unix ms when the item becomes due; -1 if it depends on something other than the nodes."`
	Late       bool   `json:"late" doc:"Overdue by ten minutes plus two cycles of its worker, or its pruning needs operator action."`

	Topics []string `json:"topics,omitzero" doc:"The topics of a transaction; absent if too many partitions are in transactions."`

	partitionsByTopic map[string]int64 // of a transaction; nil beyond maxTransactionPartitions
}

// lateSlack is the extra time before an item counts as late. It allows for a leader change, and for the wait until clocks
// are trusted after a start.
const lateSlack = 10 * time.Minute

// withDueTime returns item with DueAt and Late set. fromMs is the start of its grace period. If the worker does not run,
// DueAt is unknown.
func (p Pace) withDueTime(item WaitingItem, fromMs, nowMs int64) WaitingItem {
	item.DueAt = unknown
	if p.Interval > 0 {
		item.DueAt = fromMs + p.Grace.Milliseconds()
		item.Late = nowMs > item.DueAt+(2*p.Interval+lateSlack).Milliseconds()
	}
	return item
}

func (b *Backlog) add(item WaitingItem) {
	b.Count++
	b.Late = b.Late || item.Late
	b.Items = append(b.Items, item)
}

// finish sorts the backlog, with late items first and then by age, and returns it with the given kind.
func (b *Backlog) finish(kind string) Backlog {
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
	b.Incomplete = b.Count > int64(len(b.Items))
	return *b
}

// addToBacklogs adds a deleted topic to the purge backlog, and a live one to the prune and switch backlogs if it has such
// work pending.
func (sc *scan) addToBacklogs(t *store.Topic, sum *topicTotals) {
	if t.Deleted {
		item := WaitingItem{Name: t.Name, Partitions: t.Logs, Bytes: sum.Bytes, Since: t.DeletedAt}
		sc.purge.add(sc.schedule.Purge.withDueTime(item, max(t.PurgeAt, sum.purgeFrom), sc.now()))
		return
	}
	if sum.prune.Partitions > 0 {
		sc.prune.add(sum.prune)
	}
	if sum.switching > 0 {
		since := cmp.Or(sc.previous.switching[t.Name], sc.now())
		sc.result.switching[t.Name] = since
		sc.switching.add(WaitingItem{Name: t.Name, Partitions: sum.switching, Bytes: unknown, Since: since, DueAt: unknown})
	}
}

// addUnpruned adds a partition to a topic's prune item, if it has batches that will be pruned once they are in tiered
// storage. It counts the whole log, because only the leader knows how much tiered storage already has.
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

// scanDeletingFiles fills the backlog of objects that await deletion. It reads only the oldest MaxRows, because the state
// keeps them in that order, and has their total count. Files that a backup holds come last, so that they do not hide late files.
func (sc *scan) scanDeletingFiles() error {
	return sc.read(func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		if err != nil {
			return err
		}
		now := sc.now()
		add := func(f *store.File) bool {
			item := WaitingItem{Name: fmt.Sprint("file ", f.ID), Bytes: f.Size, Since: f.MarkedForDeletionAt}
			from := max(item.Since, holds.Until(f)-sc.schedule.Clean.Grace.Milliseconds()) // kept for a backup: not late
			sc.clean.add(sc.schedule.Clean.withDueTime(item, from, now))
			return sc.clean.Count < MaxRows
		}
		err = tx.UnheldFiles(holds, now, math.MaxInt64, add)
		if err == nil && sc.clean.Count < MaxRows {
			err = tx.DeletingFiles(math.MaxInt64, func(f *store.File) bool { return holds.Until(f) <= now || add(f) })
		}
		sc.clean.Count = tx.Meta().Totals.FilesDeleting
		return err
	})
}

// maxTransactionPartitions bounds the partitions of open transactions whose topics one scan looks up.
const maxTransactionPartitions = 10_000

// scanOpenTransactions fills the backlog of open transactions, each of which is due at its timeout. Like scanDeletingFiles,
// it reads only the oldest MaxRows.
func (sc *scan) scanOpenTransactions() error {
	return sc.read(func(tx *store.ReadTx) error {
		var lookupErr error
		left := int64(maxTransactionPartitions)
		err := tx.OpenTransactions(func(id string, t *store.Transaction) bool {
			item := WaitingItem{Name: id, Partitions: t.Partitions, Bytes: unknown, Since: t.StartedAt}
			pace := Pace{Grace: time.Duration(t.TimeoutMs) * time.Millisecond, Interval: time.Second}
			if t.Partitions <= left {
				left -= t.Partitions
				item.partitionsByTopic, lookupErr = partitionsByTopic(tx, t.Producer.ID)
				item.Topics = slices.Sorted(maps.Keys(item.partitionsByTopic))
				item.Topics = slices.DeleteFunc(item.Topics, func(name string) bool { return name == "" })
			}
			sc.open.add(pace.withDueTime(item, item.Since, sc.now()))
			return lookupErr == nil && sc.open.Count < MaxRows
		})
		sc.open.Count = tx.Meta().Totals.OpenTransactions
		return cmp.Or(err, lookupErr)
	})
}

// partitionsByTopic counts the partitions of a producer's open transaction. A topic that has been purged has the empty name.
func partitionsByTopic(tx *store.ReadTx, producerID int64) (map[string]int64, error) {
	logs, err := tx.TransactionLogs(producerID)
	if err != nil {
		return nil, err
	}
	counts := map[string]int64{}
	for _, l := range logs {
		topic, _, err := tx.Topic(l.Key.Topic)
		if err != nil {
			return nil, err
		}
		counts[topic.Name]++
	}
	return counts, nil
}
