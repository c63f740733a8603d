package ops

import "github.com/cpnode/cpnode/store"

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. See migration.go.

// MaxCopiedTransactions limits both the open transactions of one log of a copy, and those that one commit lists for it.
const MaxCopiedTransactions = 10_000

// The kinds of CopiedTransaction.
const (
	CopiedBegin  = "begin" // a transactional batch with records; ignored while its producer has a transaction open
	CopiedCommit = "commit"
	CopiedAbort  = "abort" // like a commit, it is ignored if its producer has no open transaction
)

// CopiedTransaction is a copied batch that opens or ends a transaction in its partition.
type CopiedTransaction struct {
	Kind       string `json:"kind" maxlen:"16" doc:"begin, commit or abort."`
	ProducerID int64  `json:"producer_id" min:"0"`
	Offset     int64  `json:"offset" min:"0" doc:"The base offset of the batch or marker."`
}

// apply opens or ends the transaction in l, and records it if it was aborted. The caller stores l.
func (t CopiedTransaction) apply(tx *store.WriteTx, l *keyedLog) error {
	if t.Kind == CopiedBegin {
		return tx.BeginCopiedTransaction(t.ProducerID, l.key, &l.Log, t.Offset)
	}
	first, err := tx.EndCopiedTransaction(t.ProducerID, &l.Log)
	if err == nil && first != store.Absent && t.Kind == CopiedAbort {
		tx.AddAbort(l.key, &l.Log, store.Abort{ProducerID: t.ProducerID, FirstOffset: first, LastOffset: t.Offset})
	}
	return err
}

// openProducers returns the producer ids of up to limit open transactions of l, oldest first.
func openProducers(tx *store.ReadTx, l *store.Log, limit int64) ([]int64, error) {
	producers := rowCollector[int64]{limit: limit}
	err := tx.UnstableOffsets(l, func(id, _ int64) bool { return producers.add(id) })
	return producers.rows, err
}

// abortCopiedTransactions aborts at most limit open transactions in the given logs, each with a marker of its own. The markers
// have the producer epoch 0, since consumers match them by producer id only.
func abortCopiedTransactions(tx *store.WriteTx, logs []keyedLog, limit, nowMs int64) error {
	return each(logs, func(l keyedLog) error {
		producers, err := openProducers(&tx.ReadTx, &l.Log, limit)
		if err != nil || len(producers) == 0 {
			return err
		}
		limit -= int64(len(producers))
		for _, id := range producers {
			var file markerFile
			if err := file.appendMarker(tx, l.key, &l.Log, nowMs); err != nil {
				return err
			}
			tx.CreateMarkerFile(file.id, nowMs, encodeMarker(store.ProducerEpoch{ID: id}, false, nowMs), file.logs)
			if err := (CopiedTransaction{CopiedAbort, id, l.HighWatermark - 1}).apply(tx, &l); err != nil {
				return err
			}
		}
		return tx.PutLog(l.key, l.Log)
	})
}

// skipTo moves the end of an empty copy forward to offset, after the source has deleted records that were never copied. It
// forgets the open transactions, because their markers may have been among those. The caller stores l.
func skipTo(tx *store.WriteTx, l *store.Log, offset int64) error {
	producers, err := openProducers(&tx.ReadTx, l, l.OpenTransactions())
	if err != nil {
		return err
	}
	c, _ := l.Copy()
	c.SourceLeaderEpoch = -1
	c.CaughtUpAt = 0
	l.SetCopy(c)
	l.HighWatermark = offset
	return each(producers, func(id int64) error {
		_, err := tx.EndCopiedTransaction(id, l)
		return err
	})
}
