package ops

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/cpnode/cpnode/store"
)

// The limits of a transaction. They bound the entry that ends it.
const (
	MaxTransactionalIDBytes  = 1024
	MaxTransactionPartitions = 10_000
	// MaxTransactionOffsets counts long metadata as commit-offsets does. It also bounds the groups that are added.
	MaxTransactionOffsets = 10_000
)

// ValidTransactionalID reports whether the control plane accepts an id.
func ValidTransactionalID(id string) bool {
	return id != "" && len(id) <= MaxTransactionalIDBytes && utf8.ValidString(id)
}

func checkTransactionalID(field, id string) error {
	if !ValidTransactionalID(id) {
		return invalid(field, "must be 1 to %d bytes of UTF-8", MaxTransactionalIDBytes)
	}
	return nil
}

// transactionOf reads the row of a transactional id. The code is None only for its present producer.
func transactionOf(tx *store.ReadTx, id string, producer store.ProducerEpoch) (store.Transaction, Code, error) {
	t, ok, err := tx.Transaction(id)
	switch {
	case err != nil || !ok:
		return store.Transaction{Previous: store.NoProducer}, InvalidProducerIDMapping, err
	case producer == t.Producer:
		return t, None, nil
	case producer.ID == t.Producer.ID || producer == t.Previous:
		return t, ProducerFenced, nil
	}
	return t, InvalidProducerIDMapping, nil
}

// opened returns the row with a transaction open, before something is added to it.
func opened(t store.Transaction, nowMs int64) store.Transaction {
	if !t.Open() {
		t.State = store.TransactionOpen
		t.StartedAt = nowMs
	}
	t.UpdatedAt = nowMs
	return t
}

// closed returns the row after its transaction has ended within the epoch.
func closed(t store.Transaction, state store.TransactionState, nowMs int64) store.Transaction {
	return store.Transaction{Producer: t.Producer, Previous: t.Previous, State: state, Number: t.Number + 1, TimeoutMs: t.TimeoutMs, UpdatedAt: nowMs}
}

// lastProducerEpoch leaves one epoch above it for the markers that fence it.
const lastProducerEpoch = math.MaxInt16 - 1

// raised is closed with the next epoch.
func raised(tx *store.ReadTx, id string, t store.Transaction, state store.TransactionState, nowMs int64) (next store.Transaction, err error) {
	next = closed(t, state, nowMs)
	next.Number = 0
	next.Previous = t.Producer
	if next.Producer.Epoch++; next.Producer.Epoch > lastProducerEpoch {
		next.Producer, err = newProducer(tx, id, t.Producer.ID, nowMs)
	}
	return next, err
}

// newProducer derives a producer id of 62 bits, like those that brokers draw for idempotent producers. A counter would
// give out again, after a restore, ids that producers of the lost part of the log still use.
func newProducer(tx *store.ReadTx, id string, previous, nowMs int64) (store.ProducerEpoch, error) {
	lineage, err := tx.Lineage()
	seed := []byte(id)
	for _, n := range []int64{previous, nowMs, int64(lineage.LeaderEpoch)} {
		seed = binary.BigEndian.AppendUint64(seed, uint64(n))
	}
	sum := sha256.Sum256(seed)
	return store.ProducerEpoch{ID: int64(binary.BigEndian.Uint64(sum[:]) >> 2)}, err
}

// FenceTransactions aborts the open transactions of a restored state, and gives each transactional id a new producer id.
// A surviving producer would otherwise commit the part of its transaction that the state holds. It changes about
// limit rows from an id on, and returns the id to go on from, or nil after the last. No log entry is involved.
func FenceTransactions(tx *store.WriteTx, from string, limit int64) (next *string, err error) {
	var ids []string
	var rows []store.Transaction
	err = tx.Transactions(from, func(id string, t *store.Transaction) bool {
		if limit <= 0 {
			next = &id
			return false
		}
		ids, rows, limit = append(ids, id), append(rows, *t), limit-1-t.Partitions-t.Groups-t.Offsets
		return true
	})
	nowMs := tx.Meta().LastClockMs
	for i := 0; i < len(ids) && err == nil; i++ {
		fenced := store.Transaction{Previous: store.NoProducer, TimeoutMs: rows[i].TimeoutMs, UpdatedAt: nowMs}
		if fenced.Producer, err = newProducer(&tx.ReadTx, ids[i], rows[i].Producer.ID, nowMs); err == nil {
			err = ending{id: ids[i], from: rows[i], to: fenced, nowMs: nowMs}.write(tx)
		}
	}
	return next, err
}
