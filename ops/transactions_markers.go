package ops

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/cpnode/cpnode/store"
)

// ending replaces the row of a transactional id, and ends its transaction if one is open: as a commit if the new row
// says so, else as an abort.
type ending struct {
	id       string
	from, to store.Transaction
	timedOut bool
	nowMs    int64
}

func (e ending) commits() bool { return e.to.State == store.TransactionCommitted }

// write is bounded by MaxTransactionPartitions and MaxTransactionOffsets.
func (e ending) write(tx *store.WriteTx) error {
	if e.from.Open() {
		if err := e.writeMarkers(tx); err != nil {
			return err
		}
		if err := e.settleOffsets(tx); err != nil {
			return err
		}
		tx.CountEnded(e.counted())
	}
	return tx.PutTransaction(e.id, e.to)
}

func (e ending) counted() store.Ended {
	switch {
	case e.commits():
		return store.Ended{Committed: 1}
	case e.timedOut:
		return store.Ended{TimedOut: 1}
	}
	return store.Ended{Aborted: 1}
}

func (e ending) writeMarkers(tx *store.WriteTx) error {
	partitions, err := tx.TransactionLogs(e.from.Producer.ID)
	if err != nil {
		return err
	}
	file := markerFile{logs: make([]store.LogKey, 0, len(partitions))}
	for _, p := range partitions {
		if err := e.endLog(tx, p, &file); err != nil {
			return err
		}
	}
	if len(file.logs) > 0 {
		producer := e.from.Producer
		if e.to.Producer != producer {
			producer.Epoch++
		}
		tx.CreateMarkerFile(file.id, e.nowMs, marker(producer, e.commits(), e.nowMs), file.logs)
	}
	return nil
}

// markerFile collects the markers of one transaction.
type markerFile struct {
	id   uint64 // 0 before the first
	logs []store.LogKey
}

func (f *markerFile) append(tx *store.WriteTx, k store.LogKey, l *store.Log, nowMs int64) error {
	if l.HighWatermark == math.MaxInt64 || l.ByteSize > math.MaxInt64-store.MarkerBytes { // no record can follow either
		return nil
	}
	if f.id == 0 {
		f.id = tx.NextFileID()
	}
	f.logs = append(f.logs, k)
	return tx.AppendBatch(l, store.Batch{FileID: f.id, ByteSize: store.MarkerBytes, Magic: 2, LogAppendTimestamp: nowMs, BatchMaxTimestamp: nowMs}, 1)
}

func (e ending) endLog(tx *store.WriteTx, p store.TransactionLog, file *markerFile) error {
	producerID := e.from.Producer.ID
	l, ok, err := tx.Log(p.Key)
	switch {
	case err != nil:
		return err
	case !ok || l.ID != p.LogID:
		return tx.EndTransactionLog(producerID, p, nil)
	}
	if err := tx.EndTransactionLog(producerID, p, &l); err != nil {
		return err
	}
	kept := !l.Deleted
	if !kept {
		kept, err = topicKept(&tx.ReadTx, p.Key.Topic)
	}
	if err == nil && kept {
		err = file.append(tx, p.Key, &l, e.nowMs)
	}
	if err != nil {
		return err
	}
	if kept && !e.commits() && p.FirstOffset != store.Absent {
		tx.AddAbort(p.Key, &l, store.Abort{ProducerID: producerID, FirstOffset: p.FirstOffset, LastOffset: l.HighWatermark - 1})
	}
	return tx.PutLog(p.Key, l)
}

// topicKept reports whether a topic is live or in the trash, from which it must come back with nothing open.
func topicKept(tx *store.ReadTx, id store.TopicID) (bool, error) {
	t, ok, err := tx.Topic(id)
	return ok && (!t.Deleted || t.InTrash()), err
}

func (e ending) settleOffsets(tx *store.WriteTx) error {
	if e.from.Groups+e.from.Offsets == 0 {
		return nil
	}
	pending := firstRows[store.PendingKey]{limit: math.MaxInt64}
	if err := tx.PendingOfProducer(e.from.Producer.ID, pending.add); err != nil {
		return err
	}
	for _, k := range pending.rows {
		if e.commits() {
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

// commitPending makes a pending offset the group's, unless the coordinator has taken a later commit meanwhile.
func commitPending(tx *store.WriteTx, k store.PendingKey, nowMs int64) error {
	pending, _, err := tx.PendingOffset(k)
	if err != nil {
		return err
	}
	if kept, err := topicKept(&tx.ReadTx, k.Log.Topic); err != nil || !kept {
		return err
	}
	if present, ok, err := tx.GroupOffset(k.Group, k.Log); err != nil || (ok && committedLater(&present, &pending)) {
		return err
	}
	pending.CommittedAt = nowMs
	return putOffset(tx, k.Group, k.Log, pending)
}

// marker returns Kafka's control batch that ends a transaction. Its offset and leader epoch are set when it is fetched.
func marker(producer store.ProducerEpoch, commit bool, nowMs int64) *[store.MarkerBytes]byte {
	const (
		lengthAt, magicAt, crcAt, attributesAt                  = 8, 16, 17, 21
		firstTimeAt, maxTimeAt, producerAt, epochAt, sequenceAt = 27, 35, 43, 51, 53
		countAt, recordAt                                       = 57, 61
		transactionalControl                                    = 0x30
	)
	var b [store.MarkerBytes]byte
	be := binary.BigEndian
	be.PutUint32(b[lengthAt:], store.MarkerBytes-lengthAt-4)
	b[magicAt] = 2
	be.PutUint16(b[attributesAt:], transactionalControl)
	be.PutUint64(b[firstTimeAt:], uint64(nowMs))
	be.PutUint64(b[maxTimeAt:], uint64(nowMs))
	be.PutUint64(b[producerAt:], uint64(producer.ID))
	be.PutUint16(b[epochAt:], uint16(producer.Epoch))
	be.PutUint32(b[sequenceAt:], math.MaxUint32)
	be.PutUint32(b[countAt:], 1)
	// One record of 16 bytes, with lengths as zigzag varints. Its key is a version and the type, 1 for a commit; its value
	// is a version and the coordinator's epoch. All else is zero.
	record := b[recordAt:]
	record[0], record[4], record[9] = 16<<1, 4<<1, 6<<1
	if commit {
		record[8] = 1
	}
	be.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
	return &b
}
