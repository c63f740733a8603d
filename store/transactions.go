package store

import "encoding/binary"

// This file and transaction_*.go hold Kafka's transactions, not those of bbolt. A row of transactions is one
// transactional id. It has a row in the index open_transactions exactly while its transaction is open. A row of
// transaction_groups is a consumer group that was added to an open transaction.
//
//	transactions       | transactional id ... |                -> Transaction
//	open_transactions  | started_at 8 | transactional id ... | -> nothing
//	transaction_groups | producer id 8 | group id ... |        -> nothing
const (
	openTransactionKeyPrefix  = 8
	transactionGroupKeyPrefix = 8
)

// TransactionState is the state of a transactional id: whether it has an open transaction, and otherwise how the last
// one ended.
type TransactionState uint8

// Codes on disk are append-only.
const (
	TransactionEmpty     TransactionState = 0 // its producer was initialized
	TransactionOpen      TransactionState = 1
	TransactionCommitted TransactionState = 2
	TransactionAborted   TransactionState = 3 // by its producer
	TransactionRevoked   TransactionState = 4 // aborted by a time-out or an operator
)

var transactionStateNames = [...]string{"empty", "open", "committed", "aborted", "revoked"}

func (s TransactionState) String() string { return transactionStateNames[s] }

// ProducerEpoch is a producer id with one of its epochs.
type ProducerEpoch struct {
	ID    int64
	Epoch int16
}

// NoProducer is the ProducerEpoch that means "none".
var NoProducer = ProducerEpoch{-1, -1}

// Transaction is the row of a transactional id. The rows of its open transaction are keyed by the producer id, which
// changes only between transactions.
type Transaction struct {
	Producer ProducerEpoch
	// Previous is the producer before the last epoch bump, which may still retry the request that caused the bump. It
	// is NoProducer if a new instance has fenced it.
	Previous  ProducerEpoch
	State     TransactionState
	Number    int64 // of the open transaction or the next one, counted from 0 in each epoch
	TimeoutMs int32
	UpdatedAt int64

	// These are zero unless a transaction is open. Partitions and Groups count its rows. Offsets only grows, so it is
	// an upper bound on its pending offsets.
	StartedAt                   int64
	Partitions, Groups, Offsets int64
}

// Open reports whether a transaction is open.
func (t *Transaction) Open() bool { return t.State == TransactionOpen }

// Ended counts the transactions that have ended since the cluster began.
type Ended struct{ Committed, Aborted, TimedOut int64 }

// CountEnded adds to Meta.Ended.
func (tx *WriteTx) CountEnded(e Ended) {
	all := &tx.meta.Ended
	all.Committed += e.Committed
	all.Aborted += e.Aborted
	all.TimedOut += e.TimedOut
}

// Transaction returns the row of a transactional id, which must not be empty.
func (tx *ReadTx) Transaction(id string) (Transaction, bool, error) {
	return readRow(tx, &tx.transactions, id)
}

// Transactions calls fn for each transactional id, in order starting at from, until fn returns false. fn must not write
// transactions.
func (tx *ReadTx) Transactions(from string, fn func(id string, t *Transaction) bool) error {
	return scanRows(tx, &tx.transactions, []byte(from), 0, func(key []byte, t *Transaction) (bool, error) {
		return fn(string(key), t), nil
	})
}

// OpenTransactions calls fn for each open transaction, oldest first, until fn returns false.
func (tx *ReadTx) OpenTransactions(fn func(id string, t *Transaction) bool) error {
	return tx.openTransactions(nil, fn)
}

// OpenTransactionsFrom is like OpenTransactions, but starts at the given start time and id.
func (tx *ReadTx) OpenTransactionsFrom(startedAt int64, id string, fn func(id string, t *Transaction) bool) error {
	return tx.openTransactions(appendOpenTransactionKey(nil, startedAt, id), fn)
}

// openTransactions scans the index open_transactions starting at the key from, and calls fn with the row of each
// transactional id.
func (tx *ReadTx) openTransactions(from []byte, fn func(id string, t *Transaction) bool) error {
	if tx.meta.Totals.OpenTransactions == 0 {
		return nil
	}
	return tx.scan(bucketOpenTransactions, from, func(key, _ []byte) (bool, error) {
		id := string(key[openTransactionKeyPrefix:])
		t, err := readReferencedRow(tx, &tx.transactions, id, bucketOpenTransactions, key, "transactional id is missing")
		return err == nil && fn(id, &t), err
	})
}

// PutTransaction writes the row of a transactional id, and updates the index and the total if a transaction opens or
// ends. StartedAt must not change while a transaction is open, because it is part of the index key.
func (tx *WriteTx) PutTransaction(id string, t Transaction) error {
	old, _, err := tx.Transaction(id)
	switch {
	case err != nil:
		return err
	case t.Open() && !old.Open():
		tx.meta.Totals.OpenTransactions++
		tx.putRaw(bucketOpenTransactions, appendOpenTransactionKey(tx.arena.Buf(64), t.StartedAt, id), nil)
	case old.Open() && !t.Open():
		tx.meta.Totals.OpenTransactions--
		tx.deleteRaw(bucketOpenTransactions, appendOpenTransactionKey(tx.arena.Buf(64), old.StartedAt, id))
	}
	return writeRow(tx, &tx.transactions, id, t)
}

// DropTransaction removes a transactional id that has no open transaction.
func (tx *WriteTx) DropTransaction(id string) error { return removeRow(tx, &tx.transactions, id) }

// HasTransactionGroup reports whether a consumer group was added to a producer's open transaction.
func (tx *ReadTx) HasTransactionGroup(producerID int64, group string) (bool, error) {
	_, ok, err := tx.get(bucketTransactionGroups, appendTransactionGroupKey(tx.key[:0], producerID, group))
	return ok, err
}

// AddTransactionGroup adds a consumer group to a producer's open transaction, which must not contain it yet.
func (tx *WriteTx) AddTransactionGroup(producerID int64, group string) {
	tx.putNew(bucketTransactionGroups, appendTransactionGroupKey(tx.arena.Buf(64), producerID, group), nil)
}

// DropTransactionGroups removes all groups of a producer's transaction.
func (tx *WriteTx) DropTransactionGroups(producerID int64) error {
	var groups []string
	err := tx.scanPrefix(bucketTransactionGroups, appendID(nil, uint64(producerID)), func(key, _ []byte) (bool, error) {
		groups = append(groups, string(key[transactionGroupKeyPrefix:]))
		return true, nil
	})
	for i := 0; i < len(groups) && err == nil; i++ {
		err = tx.delete(bucketTransactionGroups, appendTransactionGroupKey(tx.arena.Buf(64), producerID, groups[i]))
	}
	return err
}

// appendOpenTransactionKey appends a key of the table open_transactions.
func appendOpenTransactionKey(b []byte, startedAt int64, id string) []byte {
	return append(appendTime(b, startedAt), id...)
}

// appendTransactionGroupKey appends a key of the table transaction_groups.
func appendTransactionGroupKey(b []byte, producerID int64, group string) []byte {
	return append(appendID(b, uint64(producerID)), group...)
}

// appendTransaction encodes a payload of the table transactions.
func appendTransaction(b []byte, t *Transaction) []byte {
	b = appendInts(b, t.Producer.ID, int64(t.Producer.Epoch), t.Previous.ID, int64(t.Previous.Epoch))
	b = binary.AppendVarint(append(b, byte(t.State)), t.Number)
	return appendInts(b, int64(t.TimeoutMs), t.UpdatedAt, t.StartedAt, t.Partitions, t.Groups, t.Offsets)
}

// decodeTransaction reverses appendTransaction.
func decodeTransaction(key, payload []byte) (Transaction, error) {
	r := rowReader{buf: payload}
	t := Transaction{
		Producer: ProducerEpoch{r.int(), int16(r.int())}, Previous: ProducerEpoch{r.int(), int16(r.int())},
		State: TransactionState(r.byte()), Number: r.int(),
		TimeoutMs: int32(r.int()), UpdatedAt: r.int(), StartedAt: r.int(), Partitions: r.int(), Groups: r.int(), Offsets: r.int(),
	}
	if int(t.State) >= len(transactionStateNames) {
		return Transaction{}, corrupt(bucketTransactions, key, "unknown transaction state")
	}
	return t, r.done(bucketTransactions, key)
}
