package read

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// record stands for a batch of one record among the lengths of gaps.
const record = 0

// writeGaps commits a row as compaction lays it out, with a timestamp that it claims. A record's time is 1000 + 10 × offset.
func (h *harness) writeGaps(partition int32, claimed int64, parts ...int64) {
	log := h.ref("t", partition)
	from, body := h.ends[log], []byte(nil)
	for _, offsets := range parts {
		body = recordbatch.AppendGap(body, offsets)
		if offsets == record {
			body = append(body, numbered(partition, h.ends[log], 0)...)
		}
		h.ends[log] += max(offsets, 1)
	}
	size := int64(len(body))
	_, err := h.plane.CommitFile(h.t.Context(), &ops.CommitFileRequest{Format: 1, ObjectKey: h.put(body), FileSize: size,
		Batches: []ops.CommitBatch{ops.PlainBatch(log.TopicID, partition, h.ends[log]-from).At(0, size).Stamped(claimed)}})
	require.NoError(h.t, err)
}

// newGaps has no cache, so that every row that is read again costs a GET.
func newGaps(t *testing.T, partitions int32) *harness {
	h := newHarness(t, 0)
	h.create("t", partitions)
	h.settled()
	return h
}

// batchesOf has the offset of each record, and the range of each empty batch.
func batchesOf(p kmsg.FetchResponseTopicPartition) (all []string) {
	for b, rest, ok := recordbatch.Cut(p.RecordBatches); ok; b, rest, ok = recordbatch.Cut(rest) {
		all = append(all, fmt.Sprint(b.BaseOffset()))
		if b.Count() == 0 {
			all[len(all)-1] += fmt.Sprint("..", b.BaseOffset()+int64(b.LastDelta()))
		}
	}
	return all
}

// patient returns a client that waits for its reads.
func (h *harness) patient(isolationLevel int8) *client {
	c := h.reading(isolationLevel)
	c.request.MaxWaitMillis, c.request.MinBytes = 500, 1
	return c
}

func TestFetchLeavesEmptyBatchesOut(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 1100, 5, 5, record, 9, record, 9)
	for offset, want := range map[int64][]string{
		0: {"10", "20", "21..29"}, 7: {"10", "20", "21..29"}, 11: {"20", "21..29"}, 25: {"21..29"},
	} {
		require.Equal(t, want, batchesOf(h.patient(0).from(offset)), "from %d", offset)
	}
	h.writeGaps(0, 1400, 10, record)
	require.Equal(t, []string{"40"}, batchesOf(h.patient(0).from(25)))
}

func TestFetchReadsOnBeyondItsBudgetUntilItHasARecord(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	const rows = maxGapLookups + 4
	for range rows {
		h.writeGaps(0, 0, math.MaxInt32/2, 1)
	}
	first := h.ends[h.ref("t", 0)]
	h.writeGaps(0, 1, record, record)
	for _, epoch := range []int32{newSession, noSession} {
		c, gets := h.patient(0), h.gets()
		c.perPart, c.request.MaxBytes, c.request.SessionEpoch = 1, 1, epoch // a lookup finds one row
		require.Empty(t, batchesOf(c.from(0)), "a fetch is bounded")
		require.EqualValues(t, maxGapLookups, h.gets()-gets)
		require.Equal(t, []string{fmt.Sprint(first)}, batchesOf(c.from(0)), "and the next one goes on")
		require.EqualValues(t, rows+1, h.gets()-gets)
	}
}

func TestGapAtTheEndOfARowIsNotReadAgain(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 1000, record, 9)
	h.writeGaps(0, 1100, record)
	c := h.patient(0)
	c.perPart = int32(len(numbered(0, 0, 0))) + 1
	require.Equal(t, []string{"0"}, batchesOf(c.from(0)))
	gets := h.gets()
	require.Equal(t, []string{"10"}, batchesOf(c.from(1)))
	require.LessOrEqual(t, h.gets()-gets, 1.0)
	require.Equal(t, []string{"0"}, batchesOf(c.from(0)), "a client may go back")
}

func TestEmptyBatchTakesAClientToTheLastStableOffset(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 1000, record, 4, 5)
	open := h.producer("a")
	h.transact(open)
	// A fetch does not wait long for a second object, so each is fetched by itself first.
	require.Equal(t, "0", batchesOf(h.patient(0).from(0))[0])
	require.Equal(t, []string{"10"}, batchesOf(h.patient(0).from(10)))
	require.Equal(t, []string{"0", "10"}, batchesOf(h.patient(0).from(0)))

	c := h.patient(1)
	c.perPart, c.request.MaxWaitMillis = 1, math.MaxInt32
	require.Equal(t, []string{"0"}, batchesOf(c.from(0)))
	gets, began := h.gets(), time.Now()
	require.Equal(t, []string{"5..9"}, batchesOf(c.from(1)), "it had no room in the first response")
	require.Less(t, time.Since(began), maxPark)

	// kafkajs stays where it is. It waits like a client at the end, and is woken like one.
	c.request.MaxWaitMillis = 1
	require.Equal(t, []string{"5..9"}, batchesOf(c.from(1)))
	require.Equal(t, gets, h.gets())
	c.request.MaxWaitMillis = math.MaxInt32
	asked, answered := h.plane.asked.Load(), make(chan []string, 1)
	go func() { answered <- batchesOf(c.from(1)) }()
	require.Eventually(t, func() bool { return h.plane.asked.Load() > asked }, patience, time.Millisecond)
	open.commit()
	require.Equal(t, []string{"10"}, <-answered)
}

func TestPartitionInAGapIsServedBesideOthers(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 2)
	for range 3 {
		h.writeGaps(0, 0, 10)
	}
	h.writeGaps(0, 1300, record)
	h.write("t", []int32{1}, 20, 0)
	c := h.client("t", []int32{0, 1})
	c.perPart = 1
	var seen []string
	for fetches := 0; len(seen) == 0; fetches++ {
		require.Less(t, fetches, 20)
		for _, topic := range c.send().Topics { // the session names no partition again
			for _, p := range topic.Partitions {
				if p.Partition == 0 {
					seen = append(seen, batchesOf(p)...)
				}
			}
		}
	}
	require.Equal(t, []string{"30"}, seen)
}

func TestGapIsForgottenWithItsTopic(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 1100, 10, record)
	c := h.patient(0)
	require.Equal(t, []string{"10"}, batchesOf(c.from(0)))
	h.create("again", 1)
	h.topics["t"] = h.topics["again"]
	h.writeGaps(0, 1000, record)
	require.Equal(t, []string{"0"}, batchesOf(c.from(0)))
}

func TestDamageBehindAGapIsReported(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 0, 10)
	h.change(h.write("t", []int32{0}, 1, 0), func(b []byte) []byte { b[len(b)-1]++; return b })
	p := h.patient(0).from(0)
	require.Equal(t, kerr.KafkaStorageError.Code, p.ErrorCode)
	require.Empty(t, p.RecordBatches)
}

func TestLookupAnswersARecordThatExists(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 0, 10)
	require.Equal(t, [2]int64{-1, -1}, h.lookUp(MaxTimestamp))
	h.writeGaps(0, 9000, 5, record, 4) // as if the record with that time was cut off
	h.writeGaps(0, 8000, 10)
	h.writeGaps(0, 1300, record)
	h.writeGaps(0, 1400, 9, record)
	for at, want := range map[int64][2]int64{0: {15, 1150}, 1: {15, 1150}, 1151: {30, 1300}, 1301: {40, 1400}, 1401: {-1, -1}} {
		require.Equal(t, want, h.lookUp(at), "at %d", at)
	}
	gets := h.gets()
	require.Equal(t, [2]int64{40, 1400}, h.lookUp(MaxTimestamp))
	require.EqualValues(t, 3, h.gets()-gets, "the rows that claim at least as much")
}

func TestLargestTimestampBehindAnOverstatedRowIsTheFirstOfItsKind(t *testing.T) {
	t.Parallel()
	h := newGaps(t, 1)
	h.writeTimes(5, 1020)
	h.writeGaps(0, 9000, record)
	require.Equal(t, [2]int64{1, 1020}, h.lookUp(MaxTimestamp))
}

// A binary search that took an empty row for an early one would pass the match.
func TestLongLookupDoesNotLeapOverAMatchBeforeAnEmptyRow(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: commits more than a thousand rows")
	}
	t.Parallel()
	h := newGaps(t, 1)
	h.writeGaps(0, 900_000, record)
	h.writeRows(2*maxPassedRows, 5)
	match := h.ends[h.ref("t", 0)]
	h.writeTimes(500_000)
	h.writeGaps(0, 0, 1_000_000)
	h.writeTimes(600_000)
	require.Equal(t, [2]int64{match, 500_000}, h.lookUp(500_000))
}
