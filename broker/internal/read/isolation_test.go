package read

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// producer writes transactions of version 2 to partition 0 of topic t.
type producer struct {
	h        *harness
	name     string
	id       int64
	epoch    int16
	sequence int32
}

func (h *harness) producer(name string) *producer {
	given, err := h.plane.InitProducer(h.t.Context(),
		&ops.InitProducerRequest{TransactionalID: name, TimeoutMs: math.MaxInt32, ProducerID: -1, ProducerEpoch: -1})
	require.NoError(h.t, err)
	require.Equal(h.t, ops.None, given.Error)
	return &producer{h: h, name: name, id: given.ProducerID, epoch: given.ProducerEpoch}
}

// transact commits one object, and so one row, with a record of each producer; nil stands for a record outside of
// transactions. A record's time is 1000 + 10 × offset.
func (h *harness) transact(producers ...*producer) {
	log, request := h.ref("t", 0), &ops.CommitFileRequest{Format: 1}
	var body []byte
	for _, p := range producers {
		at, entry := 1000+10*h.ends[log], ops.PlainBatch(log.TopicID, 0, 1)
		b := batchtest.Of(1, func(b *kmsg.RecordBatch) {
			b.FirstTimestamp, b.MaxTimestamp = at, at
			if p != nil {
				b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = 1<<4, p.id, p.epoch, p.sequence
				entry.TransactionalID, entry.AddsPartition = p.name, true
				entry.ProducerID, entry.ProducerEpoch, entry.BaseSequence, entry.LastSequence = p.id, p.epoch, p.sequence, p.sequence
				p.sequence++
			}
		})
		request.Batches = append(request.Batches, entry.At(int64(len(body)), int64(len(b))).Stamped(at))
		body, h.ends[log] = append(body, b...), h.ends[log]+1
	}
	request.ObjectKey, request.FileSize = h.put(body), int64(len(body))
	committed, err := h.plane.CommitFile(h.t.Context(), request)
	require.NoError(h.t, err)
	for _, b := range committed.Batches {
		require.Equal(h.t, ops.None, b.Error)
	}
}

func (p *producer) commit() { p.end(true) }
func (p *producer) abort()  { p.end(false) }

func (p *producer) end(commit bool) {
	ended, err := p.h.plane.EndTransaction(p.h.t.Context(),
		&ops.EndTransactionRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit, BumpEpoch: true})
	require.NoError(p.h.t, err)
	require.Equal(p.h.t, ops.None, ended.Error)
	p.id, p.epoch, p.sequence = ended.ProducerID, ended.ProducerEpoch, 0
	p.h.ends[p.h.ref("t", 0)]++
}

func newTransactions(t *testing.T) (h *harness, a, b *producer) {
	h = newHarness(t, defaultCache)
	h.create("t", 1)
	h.settled()
	return h, h.producer("a"), h.producer("b")
}

// reading returns a client of partition 0 of topic t that does not wait.
func (h *harness) reading(isolationLevel int8) *client {
	c := h.client("t", []int32{0})
	c.request.IsolationLevel, c.request.MaxWaitMillis = isolationLevel, 0
	return c
}

// answer is what a response says of a partition.
type answer struct {
	offsets                   []int64 // of its batches
	lastStable, highWatermark int64
	aborted                   []int64 // first offsets
}

func (c *client) from(offset int64) kmsg.FetchResponseTopicPartition {
	c.seek("t", 0, offset)
	response := c.send()
	require.Len(c.h.t, response.Topics, 1)
	return response.Topics[0].Partitions[0]
}

func answerOf(p kmsg.FetchResponseTopicPartition) answer {
	a := answer{lastStable: p.LastStableOffset, highWatermark: p.HighWatermark}
	for b, rest, ok := recordbatch.Cut(p.RecordBatches); ok; b, rest, ok = recordbatch.Cut(rest) {
		a.offsets = append(a.offsets, b.BaseOffset())
	}
	for _, aborted := range p.AbortedTransactions {
		a.aborted = append(a.aborted, aborted.FirstOffset)
	}
	return a
}

func TestReadCommittedEndsInsideARow(t *testing.T) {
	h, a, _ := newTransactions(t)
	h.transact(nil, nil, a, nil)
	h.transact(nil)
	require.Equal(t, answer{[]int64{0, 1}, 2, 5, nil}, answerOf(h.reading(1).from(0)))
	require.EventuallyWithT(t, func(t *assert.CollectT) { // a response does not wait for its second object
		assert.Equal(t, answer{[]int64{0, 1, 2, 3, 4}, 2, 5, nil}, answerOf(h.reading(0).from(0)))
	}, 30*time.Second, time.Millisecond)
	for offset := int64(2); offset <= 5; offset++ {
		p := h.reading(1).from(offset)
		require.Zero(t, p.ErrorCode, "offset %d", offset)
		require.Equal(t, answer{nil, 2, 5, nil}, answerOf(p))
	}
	require.EqualValues(t, 5, h.reading(1).from(6).DivergingEpoch.EndOffset, "the log ends at the high watermark")
}

func TestFetchAtTheLastStableOffsetWaitsForAMarker(t *testing.T) {
	h, a, _ := newTransactions(t)
	h.transact(nil, a)
	c := h.reading(1)
	require.Equal(t, []int64{0}, answerOf(c.from(0)).offsets)

	c.request.MaxWaitMillis = math.MaxInt32
	asked, found, gets, began := h.plane.asked.Load(), h.plane.found.Load(), h.gets(), time.Now()
	answered := make(chan answer, 1)
	go func() { answered <- answerOf(c.from(1)) }()
	for looks := int64(1); ; looks++ {
		require.Eventually(t, func() bool { return h.plane.asked.Load() >= asked+looks }, patience, time.Millisecond)
		if looks == 4 {
			break
		}
		h.transact(a)
	}
	require.Empty(t, answered)
	require.Equal(t, found, h.plane.found.Load(), "rows")
	require.Equal(t, gets, h.gets())
	a.commit()
	require.Equal(t, int64(6), (<-answered).lastStable)
	require.Less(t, time.Since(began), maxPark)
	require.LessOrEqual(t, h.plane.asked.Load(), asked+7, "a look for each commit")
}

func TestPartitionAtTheLastStableOffsetCostsNoLook(t *testing.T) {
	h, a, _ := newTransactions(t)
	h.transact(a)
	c := h.reading(1)
	require.Eventually(t, func() bool {
		asked := h.plane.asked.Load()
		c.send()
		return h.plane.asked.Load() == asked
	}, 5*time.Second, time.Millisecond)
}

func TestAbortedListIsThatOfTheResponse(t *testing.T) {
	h, a, b := newTransactions(t)
	h.transact(a, b) // 0, 1
	a.abort()        // 2
	h.transact(a)    // 3
	a.commit()       // 4
	h.transact(a, b) // 5, 6
	a.abort()        // 7
	b.abort()        // 8
	h.transact(a)    // 9
	a.commit()       // 10
	for _, version := range []int16{4, 12} {
		c := h.reading(1)
		c.request.Version, c.request.SessionEpoch, c.perPart = version, noSession, 1 // one batch a response
		for offset, want := range [][]int64{{0}, {0, 1}, {0, 1}, {1}, {1}, {1, 5}, {1, 5}, {1, 5}, {1}, nil, nil} {
			require.Equal(t, answer{[]int64{int64(offset)}, 11, 11, want}, answerOf(c.from(int64(offset))), "offset %d", offset)
		}
	}
	listed := h.reading(1).from(0).AbortedTransactions
	require.Equal(t, []int64{a.id, b.id, a.id}, []int64{listed[0].ProducerID, listed[1].ProducerID, listed[2].ProducerID})
	require.NotNil(t, h.reading(1).from(9).AbortedTransactions)
	require.Nil(t, h.reading(0).from(0).AbortedTransactions)
}

func TestIsolationLevelChangesWithinASession(t *testing.T) {
	h, a, _ := newTransactions(t)
	h.transact(a)
	c := h.reading(1)
	require.Empty(t, answerOf(c.from(0)).offsets)
	for range 3 { // until no wake-up is left
		require.Empty(t, c.send().Topics)
	}
	c.request.IsolationLevel = 0
	require.Equal(t, []int64{0}, answerOf(c.from(0)).offsets)
	c.request.IsolationLevel = 1
	require.Empty(t, c.send().Topics)
}

func TestNewLastStableOffsetAloneIsNews(t *testing.T) {
	p := partition{sentHighWatermark: 5, sentLastStable: 2}
	p.highWatermark, p.lastStable = 5, 2
	require.False(t, p.hasChanged())
	p.lastStable = 3
	require.True(t, p.hasChanged())
}

// readCommitted reads to the end as Java's consumer does, and returns the offsets that the application gets.
func (c *client) readCommitted(next int64) (offsets []int64) {
	c.request.SessionEpoch = noSession
	for {
		p, aborting := c.from(next), map[int64]bool{}
		require.Zero(c.h.t, p.ErrorCode)
		if next >= p.LastStableOffset {
			return offsets
		}
		for b, rest, ok := recordbatch.Cut(p.RecordBatches); ok; b, rest, ok = recordbatch.Cut(rest) {
			require.Equal(c.h.t, next, b.BaseOffset())
			require.True(c.h.t, b.Intact())
			for len(p.AbortedTransactions) > 0 && p.AbortedTransactions[0].FirstOffset <= next {
				aborting[p.AbortedTransactions[0].ProducerID] = true
				p.AbortedTransactions = p.AbortedTransactions[1:]
			}
			const markerType = recordbatch.HeaderBytes + 8 // the last byte of a control record's key: 0 aborts
			if b.IsControl() && b[markerType] == 0 {
				delete(aborting, b.ProducerID())
			} else if !b.IsControl() && !aborting[b.ProducerID()] {
				offsets = append(offsets, next)
			}
			next++
		}
	}
}

func TestConsumerGetsExactlyTheCommittedRecords(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	h, a, b := newTransactions(t)
	producers, open, log := []*producer{a, b, h.producer("c"), nil}, map[*producer][]int64{}, h.ref("t", 0)
	var committed []int64
	for range 40 {
		row := make([]*producer, 1+random.IntN(4))
		for i := range row {
			row[i] = producers[random.IntN(len(producers))]
			open[row[i]] = append(open[row[i]], h.ends[log]+int64(i))
		}
		h.transact(row...)
		p, commit := row[0], random.IntN(2) == 0
		if p != nil {
			p.end(commit)
			if commit {
				committed = append(committed, open[p]...)
			}
			delete(open, p)
		}
	}
	committed = append(committed, open[nil]...)
	delete(open, nil)
	for _, offsets := range open {
		committed = slices.DeleteFunc(committed, func(offset int64) bool { return offset > offsets[0] })
	}
	slices.Sort(committed)
	for i, from := range committed {
		c := h.reading(1)
		c.perPart = random.Int32N(1000)
		require.Equal(t, committed[i:], c.readCommitted(from), "from %d", from)
	}
}

func TestMarkersCostNoGet(t *testing.T) {
	h, a, _ := newTransactions(t)
	before := h.gets()
	for range 20 {
		h.transact(a)
		a.commit()
	}
	require.Len(t, h.reading(1).readCommitted(0), 20)
	require.EqualValues(t, 20, h.gets()-before)
}

func TestLookupWithReadCommitted(t *testing.T) {
	h, a, b := newTransactions(t)
	lookUp := func(time int64, isolationLevel int8) int64 {
		l := Lookup{Log: h.ref("t", 0), Time: time}
		h.Offsets(t.Context(), []*Lookup{&l}, isolationLevel)
		require.Zero(t, l.Code)
		return l.Offset
	}
	check := func(offsets map[int64][2]int64) {
		t.Helper()
		for time, want := range offsets {
			require.Equal(t, want, [2]int64{lookUp(time, 0), lookUp(time, 1)}, "time %d", time)
		}
	}
	h.transact(nil, nil, a, nil)
	check(map[int64][2]int64{-1: {4, 2}, -2: {0, 0}, 1010: {1, 1}, 1011: {2, -1}, 1030: {3, -1}, MaxTimestamp: {3, -1}})
	h.transact(b)
	gets := h.gets()
	require.EqualValues(t, -1, lookUp(1040, 1))
	require.Equal(t, gets, h.gets(), "a row behind the last stable offset is not read")

	a.abort() // a marker has the time of its commit
	check(map[int64][2]int64{-1: {6, 4}, 1011: {2, 2}, 1040: {4, -1}, 2000: {5, -1}, MaxTimestamp: {5, -1}})
	b.commit()
	check(map[int64][2]int64{-1: {7, 7}, 2000: {5, 5}})
	require.GreaterOrEqual(t, lookUp(MaxTimestamp, 1), int64(5))
}
