package ops

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/cpnode/cpnode/store"
)

// Each transactional id has one row, store.Transaction, with its current producer id and epoch, and one of these states:
//
//	any other  -> open                add-to-transaction, or a batch or offset commit of transaction version 2
//	open       -> committed, aborted  end-transaction
//	open       -> revoked             abort-transaction, for example after a timeout
//	any        -> empty               init-producer, which aborts an open transaction
//
// Kafka's PrepareCommit and PrepareAbort do not exist. All partitions and groups are in one state machine, so a single log entry
// writes all markers and settles all offsets (transactions_markers.go).

// The limits of a transaction. They bound the work of the single entry that ends it.
const (
	MaxTransactionalIDBytes  = 1024
	MaxTransactionPartitions = 10_000
	// MaxTransactionOffsets limits the pending offsets, of which one with long metadata counts as several, as in commit-offsets.
	// It also limits the number of added groups.
	MaxTransactionOffsets = 10_000
)

// ValidTransactionalID reports whether id is 1 to MaxTransactionalIDBytes bytes of valid UTF-8.
func ValidTransactionalID(id string) bool {
	return id != "" && len(id) <= MaxTransactionalIDBytes && utf8.ValidString(id)
}

// checkTransactionalID returns an INVALID_REQUEST error for field unless id is valid.
func checkTransactionalID(field, id string) error {
	if !ValidTransactionalID(id) {
		return invalid(field, "must be 1 to %d bytes of UTF-8", MaxTransactionalIDBytes)
	}
	return nil
}

// transactionOf returns the row of a transactional id. The code is None only if producer is its current producer id and epoch. It
// is PRODUCER_FENCED for another epoch or the previous producer, and otherwise INVALID_PRODUCER_ID_MAPPING.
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

// withOpenTransaction returns t with an open transaction, which it starts if there is none. Callers then add something to it.
func withOpenTransaction(t store.Transaction, nowMs int64) store.Transaction {
	if !t.Open() {
		t.State = store.TransactionOpen
		t.StartedAt = nowMs
	}
	t.UpdatedAt = nowMs
	return t
}

// withEndedTransaction returns the row after the transaction of t has ended in the given state. The producer keeps its epoch, and
// the next transaction gets the next number.
func withEndedTransaction(t store.Transaction, state store.TransactionState, nowMs int64) store.Transaction {
	return store.Transaction{
		Producer: t.Producer, Previous: t.Previous, State: state, Number: t.Number + 1, TimeoutMs: t.TimeoutMs, UpdatedAt: nowMs,
	}
}

// lastProducerEpoch is the highest epoch that a producer gets. It leaves one epoch above for the markers that fence it.
const lastProducerEpoch = math.MaxInt16 - 1

// withNextEpoch is like withEndedTransaction, but also bumps the producer's epoch, which fences the old one. If the epochs are
// exhausted, it assigns a new producer id.
func withNextEpoch(tx *store.ReadTx, id string, t store.Transaction, state store.TransactionState, nowMs int64) (store.Transaction, error) {
	var err error
	next := withEndedTransaction(t, state, nowMs)
	next.Number = 0
	next.Previous = t.Producer
	next.Producer.Epoch++
	if next.Producer.Epoch > lastProducerEpoch {
		next.Producer, err = newProducer(tx, id, t.Producer.ID, nowMs)
	}
	return next, err
}

// newProducer returns a new producer id with epoch 0. The id has 62 bits, like those that brokers draw for idempotent producers.
//
// It is a hash, because Apply must be deterministic. A counter would be too, but after a restore it would assign ids again that
// producers from the lost part of the log still use.
func newProducer(tx *store.ReadTx, id string, previous, nowMs int64) (store.ProducerEpoch, error) {
	lineage, err := tx.Lineage()
	seed := []byte(id)
	for _, n := range []int64{previous, nowMs, int64(lineage.LeaderEpoch)} {
		seed = binary.BigEndian.AppendUint64(seed, uint64(n))
	}
	sum := sha256.Sum256(seed)
	return store.ProducerEpoch{ID: int64(binary.BigEndian.Uint64(sum[:]) >> 2)}, err
}

// FenceTransactions aborts the open transactions of a restored state, and gives each transactional id a new producer id. A
// surviving producer could otherwise commit a transaction of which the state has only a part.
//
// It changes about limit rows, starting at the id from, and returns the id to continue with, or nil after the last. It writes to
// the state directly, without a log entry.
func FenceTransactions(tx *store.WriteTx, from string, limit int64) (next *string, err error) {
	var ids []string
	var rows []store.Transaction
	err = tx.Transactions(from, func(id string, t *store.Transaction) bool {
		if limit <= 0 {
			next = &id
			return false
		}
		ids = append(ids, id)
		rows = append(rows, *t)
		limit -= 1 + t.Partitions + t.Groups + t.Offsets
		return true
	})
	nowMs := tx.Meta().LastClockMs
	for i := 0; i < len(ids) && err == nil; i++ {
		fenced := store.Transaction{Previous: store.NoProducer, TimeoutMs: rows[i].TimeoutMs, UpdatedAt: nowMs}
		if fenced.Producer, err = newProducer(&tx.ReadTx, ids[i], rows[i].Producer.ID, nowMs); err == nil {
			err = transactionEnd{id: ids[i], from: rows[i], to: fenced, nowMs: nowMs}.write(tx)
		}
	}
	return next, err
}
