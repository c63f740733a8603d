package ops

import (
	"math"

	"github.com/cpnode/cpnode/internal/kafka/txnmarker"
	"github.com/cpnode/cpnode/store"
)

// transactionEnd replaces the row of a transactional id, and ends its transaction if one is open. That is a commit if the new row
// has the state TransactionCommitted, and otherwise an abort.
type transactionEnd struct {
	id       string
	from, to store.Transaction // the row before and after
	timedOut bool              // count the abort as a timeout in the metrics
	nowMs    int64
}

// isCommit reports whether the transaction is committed, rather than aborted.
func (e transactionEnd) isCommit() bool { return e.to.State == store.TransactionCommitted }

// write appends the markers, commits or drops the pending offsets, and stores the new row. All of that is in one entry, so no
// reader sees a transaction that has ended in only some partitions. MaxTransactionPartitions and MaxTransactionOffsets bound its
// cost.
func (e transactionEnd) write(tx *store.WriteTx) error {
	if e.from.Open() {
		if err := e.writeMarkers(tx); err != nil {
			return err
		}
		if err := e.settleOffsets(tx); err != nil {
			return err
		}
		tx.CountEnded(e.counters())
	}
	return tx.PutTransaction(e.id, e.to)
}

// counters returns what the end adds to the counts of ended transactions.
func (e transactionEnd) counters() store.Ended {
	switch {
	case e.isCommit():
		return store.Ended{Committed: 1}
	case e.timedOut:
		return store.Ended{TimedOut: 1}
	}
	return store.Ended{Aborted: 1}
}

// writeMarkers ends the transaction in each of its partitions. The markers have identical bytes, so they share one inline file.
func (e transactionEnd) writeMarkers(tx *store.WriteTx) error {
	partitions, err := tx.TransactionLogs(e.from.Producer.ID)
	if err != nil {
		return err
	}
	file := markerFile{logs: make([]store.LogKey, 0, len(partitions))}
	for _, p := range partitions {
		if err := e.endInLog(tx, p, &file); err != nil {
			return err
		}
	}
	if len(file.logs) > 0 {
		producer := e.from.Producer
		// As in Kafka, the marker of an end that bumps the epoch carries the bumped epoch.
		if e.to.Producer != producer {
			producer.Epoch++
		}
		tx.CreateMarkerFile(file.id, e.nowMs, encodeMarker(producer, e.isCommit(), e.nowMs), file.logs)
	}
	return nil
}

// markerFile is the inline file that holds the marker of one transaction, while its batch rows are being appended.
type markerFile struct {
	id   uint64         // 0 until the first marker is appended
	logs []store.LogKey // the logs that have a batch in this file
}

// appendMarker appends a batch row for the marker to l, which the caller stores.
func (f *markerFile) appendMarker(tx *store.WriteTx, k store.LogKey, l *store.Log, nowMs int64) error {
	// A log whose offsets or size are exhausted gets no marker. No record can follow there either.
	if l.HighWatermark == math.MaxInt64 || l.ByteSize > math.MaxInt64-store.MarkerBytes {
		return nil
	}
	if f.id == 0 {
		f.id = tx.NextFileID()
	}
	f.logs = append(f.logs, k)
	row := store.Batch{FileID: f.id, ByteSize: store.MarkerBytes, Magic: 2, LogAppendTimestamp: nowMs, BatchMaxTimestamp: nowMs}
	return tx.AppendBatch(l, row, 1)
}

// endInLog ends the transaction in one partition. It appends the marker, and records an abort if the transaction is aborted and
// has written records there.
func (e transactionEnd) endInLog(tx *store.WriteTx, p store.TransactionLog, file *markerFile) error {
	producerID := e.from.Producer.ID
	l, ok, err := tx.Log(p.Key)
	switch {
	case err != nil:
		return err
	case !ok || l.ID != p.LogID:
		// The log has been purged, and possibly created again. Only the transaction's own record of it is left to remove.
		return tx.EndTransactionLog(producerID, p, nil)
	}
	if err := tx.EndTransactionLog(producerID, p, &l); err != nil {
		return err
	}
	// A topic in the trash gets its marker too, because it must have no unfinished transaction if it is restored.
	kept := !l.Deleted
	if !kept {
		kept, err = isLiveOrInTrash(&tx.ReadTx, p.Key.Topic)
	}
	if err == nil && kept {
		err = file.appendMarker(tx, p.Key, &l, e.nowMs)
	}
	if err != nil {
		return err
	}
	if kept && !e.isCommit() && p.FirstOffset != store.Absent {
		tx.AddAbort(p.Key, &l, store.Abort{ProducerID: producerID, FirstOffset: p.FirstOffset, LastOffset: l.HighWatermark - 1})
	}
	return tx.PutLog(p.Key, l)
}

// isLiveOrInTrash reports whether a topic's data is being kept, which is so unless it is unknown or permanently deleted.
func isLiveOrInTrash(tx *store.ReadTx, id store.TopicID) (bool, error) {
	t, ok, err := tx.Topic(id)
	return ok && (!t.Deleted || t.InTrash()), err
}

// settleOffsets removes the transaction's pending offsets and its list of groups. On a commit, the offsets become the groups'
// committed ones first.
func (e transactionEnd) settleOffsets(tx *store.WriteTx) error {
	if e.from.Groups+e.from.Offsets == 0 {
		return nil
	}
	pending := rowCollector[store.PendingKey]{limit: math.MaxInt64}
	if err := tx.PendingOfProducer(e.from.Producer.ID, pending.add); err != nil {
		return err
	}
	for _, k := range pending.rows {
		if e.isCommit() {
			if err := commitPending(tx, k, e.nowMs); err != nil {
				return err
			}
		}
		if err := tx.DropPendingOffset(k); err != nil {
			return err
		}
	}
	return tx.DropTransactionGroups(e.from.Producer.ID)
}

// commitPending makes a pending offset the group's committed one. It does nothing if the topic is permanently deleted, or the
// coordinator has accepted a later commit meanwhile.
func commitPending(tx *store.WriteTx, k store.PendingKey, nowMs int64) error {
	pending, _, err := tx.PendingOffset(k)
	if err != nil {
		return err
	}
	if kept, err := isLiveOrInTrash(&tx.ReadTx, k.Log.Topic); err != nil || !kept {
		return err
	}
	if present, ok, err := tx.GroupOffset(k.Group, k.Log); err != nil || (ok && committedLater(&present, &pending)) {
		return err
	}
	pending.CommittedAt = nowMs
	return putOffset(tx, k.Group, k.Log, pending)
}

func encodeMarker(producer store.ProducerEpoch, commit bool, nowMs int64) *[store.MarkerBytes]byte {
	return txnmarker.Encode(producer.ID, producer.Epoch, commit, nowMs)
}
