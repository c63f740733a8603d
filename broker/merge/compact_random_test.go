package merge

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// randomLog does random things to a partition, and knows what must be left of it.
type randomLog struct {
	*compacted
	random *rand.Rand
	keys   int

	visible map[int64]record // committed or plain, by offset
	open    map[string][]record
	// stale has the tombstones that were seen together with what they delete, and when they last were.
	stale map[int64]time.Time
}

func TestRandomLogsAgreeWithAMap(t *testing.T) {
	seeds := uint64(60)
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			l := newRandomLog(t, seed)
			for range 150 {
				l.step()
			}
			l.settle()
		})
	}
}

func newRandomLog(t *testing.T, seed uint64) *randomLog {
	table := MinCompactMemory // ten keys
	if seed%4 == 3 {
		table = 1 << 20
	}
	l := &randomLog{compacted: newCompacted(t, 1, table, map[string]string{"cleanup.policy": "compact,delete"}),
		random:  rand.New(rand.NewPCG(seed, 0)),
		visible: map[int64]record{}, open: map[string][]record{}, stale: map[int64]time.Time{}}
	l.keys = []int{5, 40, 300}[seed%3]
	if seed%5 != 4 { // so that these few records fill rows, windows and objects
		l.compactor.sizes = compactSizes{window: 1 << 10, row: 1 << 10, object: 3 << 10, items: 5}
	}
	return l
}

func (l *randomLog) step() {
	l.clock.Advance(time.Duration(1+l.random.IntN(200)) * time.Second)
	switch n := l.random.IntN(100); {
	case n < 62:
		l.write()
	case n < 74:
		l.endOne()
	case n < 82:
		require.NoError(l.t, l.reshape())
	case n < 83:
		log := l.log(0)
		l.do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{
			TopicID: topic, Offset: log.LogStartOffset + l.random.Int64N((log.HighWatermark-log.LogStartOffset)/3+1),
		}}})
	default:
		l.compactWithTrouble()
		l.check()
	}
}

func (l *randomLog) write() {
	s := sending{codec: uint8(l.random.IntN(5)), inline: l.random.IntN(2) == 0, appendTime: l.random.IntN(8) == 0,
		transaction: []string{"", "", "", "a", "b"}[l.random.IntN(5)]}
	records := make([]record, 1+l.random.IntN([]int{3, 30}[l.random.IntN(2)]))
	for i := range records {
		r := put(strings.TrimPrefix(fmt.Sprint(l.random.IntN(l.keys)), "0"), fmt.Sprint(l.random.Int64())[:l.random.IntN(12)])
		switch r.time = l.clock.Now().UnixMilli() - l.random.Int64N(5000); l.random.IntN(30) {
		case 0, 1, 2, 3, 4:
			r.value = nil
		case 5:
			r.key = nil
		case 6, 7:
			r.header = fmt.Sprint(l.random.Int64())
		}
		records[i] = r
	}
	records = l.send(s, records...)
	if s.transaction != "" {
		l.open[s.transaction] = append(l.open[s.transaction], records...)
		return
	}
	l.reveal(records)
}

func (l *randomLog) reveal(records []record) {
	for _, r := range records {
		l.visible[r.offset] = r
	}
}

func (l *randomLog) endOne() {
	for _, id := range []string{"a", "b"} {
		commit := l.random.IntN(2) == 0
		if l.open[id] != nil && l.random.IntN(3) > 0 {
			l.end(id, commit)
			if commit {
				l.reveal(l.open[id])
			}
			delete(l.open, id)
		}
	}
}

// reshape joins rows behind compaction's back.
func (l *randomLog) reshape() error {
	if l.random.IntN(2) == 0 {
		return l.gather()
	}
	r := &ops.MergeBatchesRequest{ObjectKey: sourceKey(l.commits), Format: 1}
	l.commits++
	level := int32(l.random.IntN(3))
	found, err := ask[ops.FindBatchesToMergeResponse](l.compacted,
		&ops.FindBatchesToMergeRequest{Level: level, KeyPrefix: prefix, MaxBatchesPerPartition: 6})
	if err != nil || len(found.Partitions) == 0 {
		return err
	}
	var body []byte
	rows := found.Partitions[0].Batches
	for _, row := range rows {
		key := found.Files[slices.IndexFunc(found.Files, func(f ops.FileToMerge) bool { return f.FileID == row.FileID })].ObjectKey
		one := rowOf(&row, slices.Clone(l.content(key)[row.ByteOffset:][:row.ByteSize]))
		body = append(body, one...)
	}
	l.putObject(r.ObjectKey, body)
	r.FileSize, r.Batches = int64(len(body)),
		[]ops.MergeBatch{{TopicID: topic, FirstBatchID: rows[0].BatchID, Replaced: int64(len(rows)), ByteSize: int64(len(body))}}
	_, err = l.run(r)
	return err
}

func rowOf(b *ops.BatchToMerge, content []byte) []byte {
	r := row{BatchToMerge: b, content: content}
	r.stamp()
	return r.content
}

var errKilled = errors.New("killed")

// compactWithTrouble has rows written and joined, or the worker fail, between a put and its swap.
func (l *randomLog) compactWithTrouble() {
	l.beforeSwap = func() error {
		switch l.random.IntN(12) {
		case 0:
			return errKilled
		case 1, 2, 3:
			l.write()
			return l.reshape()
		}
		return nil
	}
	if _, err := l.tryCompact(); !errors.Is(err, errKilled) {
		require.NoError(l.t, err)
	}
	l.beforeSwap = nil
}

// check compares what a consumer reads with what was written, and returns the last record of each key.
func (l *randomLog) check() (read []record, last map[string]record) {
	log, present := l.log(0), map[string]record{}
	read, last = l.consume(0, true), map[string]record{}
	for offset := log.LogStartOffset; offset < log.LastStableOffset(); offset++ {
		if r, ok := l.visible[offset]; ok && r.key != nil {
			last[*r.key] = r
		} else if ok {
			require.Contains(l.t, read, r, "a record without a key stays")
		}
	}
	for i, r := range read {
		require.Equal(l.t, l.visible[r.offset], r, "changed, moved or aborted")
		require.True(l.t, i == 0 || r.offset > read[i-1].offset, "doubled")
		if r.key == nil {
			continue
		}
		if _, older := present[*r.key]; older && r.value == nil {
			l.stale[r.offset] = l.clock.Now()
		}
		present[*r.key] = r
	}
	for key, want := range last {
		if got, ok := present[key]; ok || want.value != nil {
			require.Equal(l.t, want, got, "the last record of its key")
			continue
		}
		since := time.UnixMilli(want.time)
		if seen, ok := l.stale[want.offset]; ok {
			since = seen
		}
		require.GreaterOrEqual(l.t, l.clock.Since(since), keepTombstones, "the tombstone %v went early", want)
	}
	return read, last
}

// settle leaves exactly one record of each key that has a value.
func (l *randomLog) settle() {
	for len(l.open) > 0 {
		l.endOne()
	}
	l.reveal(l.send(sending{}, put("end", "")))
	for range 4 {
		l.compact()
		l.check()
		l.clock.Advance(keepTombstones)
	}
	read, last := l.check()
	for _, r := range read {
		require.True(l.t, r.key == nil || r.value != nil && last[*r.key].offset == r.offset, "%v is left", r)
	}
	require.Equal(l.t, read, l.consume(0, false), "aborted records are left")
	batches, response := l.stored(0, l.log(0).LogStartOffset, true)
	require.Empty(l.t, response.AbortedTransactions)
	for _, b := range batches {
		require.False(l.t, b.OfTransaction())
		last := int64(-1)
		require.NoError(l.t, b.EachRecord(func(offset, _ int64) bool { last = offset; return true }))
		require.True(l.t, b.Count() == 0 || last == b.BaseOffset()+int64(b.LastDelta()), "a batch ends at a record")
	}
	log := l.log(0)
	require.Zero(l.t, log.DirtyBytes())
	require.Equal(l.t, CompactTotals{}, l.compact(), "nothing is due")
	l.compactedObjects()
}
