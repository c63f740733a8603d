package store

import (
	"cmp"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var transactionalLog = LogKey{TopicID{0x7a, 15: 1}, 2}

// createTransactionalLog makes a log that begins at an offset.
func createTransactionalLog(t testing.TB, tx *WriteTx, highWatermark int64) Log {
	require.NoError(t, tx.PutTopic(transactionalLog.Topic, Topic{Name: "transactional", Origin: OriginDiskless, CreatedAt: 5}))
	require.NoError(t, tx.CreateLog(transactionalLog, NewLog(0, highWatermark)))
	l, _, err := tx.Log(transactionalLog)
	require.NoError(t, err)
	return l
}

// sampleTransactions leaves an aborted transaction with its marker, and an open one with a group and an offset.
func sampleTransactions(t testing.TB, tx *WriteTx) {
	const now, producer = 1_700_000_000_200, 1 << 61
	l, file := createTransactionalLog(t, tx, 300), tx.NextFileID()
	require.NoError(t, tx.AppendBatch(&l, Batch{FileID: file, ByteSize: MarkerBytes, Magic: 2, LogAppendTimestamp: now, BatchMaxTimestamp: now}, 1))
	tx.CreateMarkerFile(file, now, &[MarkerBytes]byte{16: 2}, []LogKey{transactionalLog})
	tx.AddAbort(transactionalLog, &l, Abort{producer, 10, 300})
	tx.CountEnded(Ended{Committed: 1, Aborted: 2, TimedOut: 3})

	require.NoError(t, tx.PutTransaction("billing", Transaction{Producer: ProducerEpoch{producer, 4}, Previous: ProducerEpoch{producer, 3},
		State: TransactionOpen, Number: 5, TimeoutMs: 60_000, UpdatedAt: now, StartedAt: now - 1, Partitions: 1, Groups: 1, Offsets: 2}))
	require.NoError(t, tx.BeginTransactionLog(producer, transactionalLog, &l, 200))
	require.NoError(t, tx.PutLog(transactionalLog, l))
	var group uint64
	require.NoError(t, tx.Groups("", func(_ string, g *Group) (bool, error) {
		group = g.ID
		return false, nil
	}))
	tx.AddTransactionGroup(producer, "readers")
	require.NoError(t, tx.PutPendingOffset(PendingKey{group, transactionalLog, producer}, GroupOffset{Offset: 7, LeaderEpoch: -1, Metadata: "m", GroupEpoch: 1, Sequence: 9}))
}

func TestCheckRecountsTransactions(t *testing.T) {
	whole, _ := variedState(t, 2)
	for says, damage := range map[string]func(*WriteTx, *Log, *Transaction){
		"first open offset and aborts": func(_ *WriteTx, l *Log, _ *Transaction) { l.transactions.firstOpen++ },
		"counts 2 partitions":          func(_ *WriteTx, _ *Log, txn *Transaction) { txn.Partitions++ },
		"has no open transaction":      func(_ *WriteTx, _ *Log, txn *Transaction) { txn.State = TransactionAborted },
		"ends before its abort marker": func(tx *WriteTx, l *Log, _ *Transaction) { tx.AddAbort(transactionalLog, l, Abort{1, 20, 301}) },
		"bucket unstable_offsets": func(tx *WriteTx, l *Log, _ *Transaction) {
			tx.deleteRaw(bucketUnstableOffsets, appendUnstableKey(nil, l.ID, 200))
		},
	} {
		t.Run(says, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.db")
			copyFile(t, whole, path)
			s, err := Open(path, Options{Sync: SyncNever})
			require.NoError(t, err)
			update(t, s, func(tx *WriteTx) {
				l, _, _ := tx.Log(transactionalLog)
				txn, _, _ := tx.Transaction("billing")
				damage(tx, &l, &txn)
				require.NoError(t, cmp.Or(tx.PutLog(transactionalLog, l), tx.PutTransaction("billing", txn)))
			})
			require.NoError(t, s.Close())
			report, err := Check(path)
			require.NoError(t, err)
			require.ErrorContains(t, report.Err(), says)
		})
	}
}

func storeWithAborts(t *testing.T, all []Abort) *Store {
	s := openTest(t)
	update(t, s, func(tx *WriteTx) {
		l := createTransactionalLog(t, tx, 1<<62)
		for _, a := range all {
			tx.AddAbort(transactionalLog, &l, a)
		}
		require.NoError(t, tx.PutLog(transactionalLog, l))
	})
	return s
}

func TestAbortsAreThoseThatOverlap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var all []Abort
	for first := int64(0); first < 5000; first += 1 + random.Int64N(20) {
		length := []int64{1, 15, 16, 17, 255, 256, 1 + random.Int64N(5000), 1 << 61}[random.IntN(8)]
		all = append(all, Abort{random.Int64(), first, first + length})
	}
	view(t, storeWithAborts(t, all), func(tx *ReadTx) {
		for from := range int64(5300) {
			least := from + 1 + random.Int64N(30)
			end, most := least+random.Int64N(500), random.IntN(400)
			found, cut, err := tx.Aborts(transactionalLog, from, least, end, most)
			require.NoError(t, err)
			want := slices.DeleteFunc(slices.Clone(all), func(a Abort) bool { return a.LastOffset < from || a.FirstOffset >= cut })
			require.True(t, slices.Equal(want, found), "from %d to %d", from, cut)
			require.True(t, cut >= least && cut <= end)
		}
		_, cut, err := tx.Aborts(transactionalLog, 0, 1, 5000, len(all))
		require.NoError(t, err)
		require.EqualValues(t, 5000, cut, "no cut within the limit")
	})
}

func TestLongAbortDoesNotSlowTheSearch(t *testing.T) {
	all := []Abort{{1, 0, 100_000}}
	for first := int64(1); first < 100_000; first += 10 {
		all = append(all, Abort{2, first, first + 5})
	}
	view(t, storeWithAborts(t, all), func(tx *ReadTx) {
		read := 0
		require.NoError(t, tx.scanAborts(transactionalLog, 50_000, func(a Abort) bool {
			read++
			return a.FirstOffset < 50_010
		}))
		require.LessOrEqual(t, read, 4)
	})
}
