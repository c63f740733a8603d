package ops

import "github.com/cpnode/cpnode/store"

// MaxCopiedTransactions bounds the transactions that one log of a copy has open, and those that a commit names for it.
const MaxCopiedTransactions = 10_000

// The kinds of CopiedTransaction.
const (
	CopiedBegin  = "begin" // a transactional batch with records; ignored while its producer has a transaction open
	CopiedCommit = "commit"
	CopiedAbort  = "abort" // like a commit, ignored if its producer has none open
)

// CopiedTransaction is a copied batch that opens or ends a transaction in its partition.
type CopiedTransaction struct {
	Kind       string `json:"kind" maxlen:"16" doc:"begin, commit or abort."`
	ProducerID int64  `json:"producer_id" min:"0"`
	Offset     int64  `json:"offset" min:"0" doc:"The base offset of the batch or marker."`
}

// apply changes l, which the caller puts.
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

// openProducers returns those of a log's oldest open transactions.
func openProducers(tx *store.ReadTx, l *store.Log, limit int64) ([]int64, error) {
	producers := firstRows[int64]{limit: limit}
	err := tx.UnstableOffsets(l, func(id, _ int64) bool { return producers.add(id) })
	return producers.rows, err
}

// abortCopiedTransactions appends at most limit abort markers. Their epoch is 0, since consumers go by the producer id.
func abortCopiedTransactions(tx *store.WriteTx, logs []keyedLog, limit, nowMs int64) error {
	return each(logs, func(l keyedLog) error {
		producers, err := openProducers(&tx.ReadTx, &l.Log, limit)
		if err != nil || len(producers) == 0 {
			return err
		}
		limit -= int64(len(producers))
		for _, id := range producers {
			var file markerFile
			if err := file.append(tx, l.key, &l.Log, nowMs); err != nil {
				return err
			}
			tx.CreateMarkerFile(file.id, nowMs, marker(store.ProducerEpoch{ID: id}, false, nowMs), file.logs)
			if err := (CopiedTransaction{CopiedAbort, id, l.HighWatermark - 1}).apply(tx, &l); err != nil {
				return err
			}
		}
		return tx.PutLog(l.key, l.Log)
	})
}

// skipTo continues an empty copy at an offset beyond its end. The markers of its open transactions may lie in between.
// l is changed; the caller puts it.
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
