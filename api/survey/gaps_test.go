package survey

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// mark appends a commit marker to the first partition of topic "a".
func (s *state) mark() {
	s.do(&ops.InitProducerRequest{TransactionalID: "t", TimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1})
	var p store.ProducerEpoch
	require.NoError(s.t, s.store.View(func(tx *store.ReadTx) error {
		row, _, err := tx.Transaction("t")
		p = row.Producer
		return err
	}))
	const transaction = `{"transactional_id":"t","producer_id":%d,"producer_epoch":%d,%s}`
	s.post("add-to-transaction", transaction, p.ID, p.Epoch, fmt.Sprintf(`"partitions":[{"topic_id":"%s","partition":0}]`, idOf("a")))
	s.post("end-transaction", transaction, p.ID, p.Epoch, `"commit":true`)
}

// gather joins a batch of topic "a" and the marker after it in one row of an object.
func (s *state) gather() {
	s.post("merge-batches", `{"object_key":"gathered","uploader_broker_id":1,"file_size":178,"gathers":true,
		"batches":[{"topic_id":"%s","partition":0,"first_batch_id":1,"replaced":2,"byte_offset":0,"byte_size":178}]}`, idOf("a"))
}

func TestMarkerIsNoLagInTime(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	s.produce("a", 1)
	s.mark()
	s.consume("caught-up", "a", 10)
	s.consume("stuck", "a", 9)
	o := s.after(10 * time.Minute)
	require.Equal(t, []string{"stuck 600s false", "caught-up 0s false"}, lagsOf(o))
	require.EqualValues(t, 1, o.Groups[1].LagRecords, "as Kafka's tools count")
	s.gather()
	require.Equal(t, "caught-up 0s false", lagsOf(s.after(10 * time.Minute))[1], "the marker is remembered")
	s.produce("a", 1)
	require.Equal(t, "caught-up 3s false", lagsOf(s.after(3 * time.Second))[1], "from the record after the marker")
}

func TestMarkerInAnObjectIsReadOnce(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	s.produce("a", 1)
	s.mark()
	s.gather()
	s.consume("caught-up", "a", 10)
	s.consume("stuck", "a", 9)
	reads, failure := 0, errors.New("unavailable")
	s.surveyor.SetSources(Sources{Records: func(_ context.Context, r *console.RecordsRequest) (*console.RecordsPage, error) {
		reads++
		kinds := map[int64]string{10: console.KindCommit}
		return &console.RecordsPage{Records: []console.Record{{Offset: r.Offset, Kind: kinds[r.Offset]}}, Scanned: 1}, failure
	}})
	after := func(d time.Duration) []string {
		s.after(d)
		s.surveyor.readGaps(t.Context())
		return lagsOf(s.after(0))
	}
	after(59 * time.Second)
	require.Zero(t, reads, "they may be about to commit")
	require.Equal(t, []string{"stuck 60s false", "caught-up 60s false"}, after(time.Second))
	after(time.Second)
	require.Equal(t, 2, reads, "a failed read waits")
	failure = nil
	require.Equal(t, []string{"stuck 120s false", "caught-up 0s false"}, after(59*time.Second))
	require.Equal(t, []string{"stuck 720s false", "caught-up 0s false"}, after(10*time.Minute))
	require.Equal(t, 4, reads)
	s.clock.Advance(time.Hour)
	s.surveyor.readGaps(t.Context())
	require.Empty(t, s.surveyor.gaps.all)
}

// Retention moves the first unread offset of an abandoned group again and again. Each move caused another read from the object store.
func TestRetentionCausesNoFurtherReads(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	for range 3 {
		s.produce("a", 1)
	}
	s.consume("abandoned", "a", 0)
	reads := 0
	s.surveyor.SetSources(Sources{Records: func(_ context.Context, r *console.RecordsRequest) (*console.RecordsPage, error) {
		reads++
		return &console.RecordsPage{Records: []console.Record{{Offset: r.Offset}}, Scanned: 1}, nil
	}})
	for start := int64(0); start < 30; start += 5 {
		s.post("delete-records", `{"requests":[{"topic_id":"%s","partition":0,"offset":%d}]}`, idOf("a"), start)
		lag := s.after(2 * time.Minute).Groups[0]
		require.Equal(t, 30-start, lag.LagRecords)
		require.Positive(t, lag.LagMs)
		s.surveyor.readGaps(t.Context())
	}
	require.Equal(t, 1, reads)

	s.consume("abandoned", "a", 28)
	s.after(2 * time.Minute)
	s.surveyor.readGaps(t.Context())
	require.Equal(t, 2, reads, "a commit begins another gap")
}
