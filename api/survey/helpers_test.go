package survey

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/store/storetest"
)

// state is a state file that operations change, at the time of a clock that the test moves.
type state struct {
	t        testing.TB
	store    *store.Store
	clock    *clockwork.FakeClock
	schedule Schedule
	surveyor *Surveyor
	last     *Survey
	serial   int64
	reads    atomic.Int64
}

func newState(t testing.TB) *state {
	s := &state{t: t, store: storetest.Open(t), clock: clockwork.NewFakeClockAt(time.UnixMilli(1_700_000_000_000)), last: emptySurvey()}
	s.surveyor = New(s.read)
	s.surveyor.clock = s.clock
	s.do(&ops.RaiseFeatureLevel{Level: ops.FeatureLevel})
	s.post("register-broker", `{"broker_id":1,"incarnation_id":"i","endpoints":["b:1"],"clean_shutdown":true}`)
	s.post("broker-heartbeat", `{"broker_id":1,"broker_epoch":1}`)
	return s
}

func (s *state) now() int64 { return s.clock.Now().UnixMilli() }

func (s *state) read(fn func(*store.ReadTx) error) error {
	s.reads.Add(1)
	return s.store.View(fn)
}

func (s *state) do(w ops.Write) any {
	s.t.Helper()
	out, err := ops.Run(w, ops.DefaultSettings(), s.store.View, s.now, func(c ops.Command) (result any, err error) {
		err = s.store.Update(func(tx *store.WriteTx) error {
			if result, err = ops.Apply(tx, ops.Entry{NowMs: s.now(), Command: c}); err != nil {
				return err
			}
			return tx.SetApplied(tx.Meta().AppliedIndex+1, 1)
		})
		return result, err
	})
	require.NoError(s.t, err)
	return out.Answer
}

func (s *state) post(name, body string, args ...any) {
	s.t.Helper()
	op, _ := ops.Lookup(name)
	req := op.NewRequest()
	require.NoError(s.t, wire.Decode(wire.JSON, fmt.Appendf(nil, body, args...), req, wire.Limits{}))
	s.do(req.(ops.Write))
}

func idOf(topic string) (id store.TopicID) {
	copy(id[:], topic)
	return id
}

func (s *state) create(topic string, partitions int32) {
	s.do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: idOf(topic), TopicName: topic, NumPartitions: partitions}}})
}

// produce commits a batch of 10 records and 100 bytes to each of the first partitions.
func (s *state) produce(topic string, partitions int32) {
	s.serial++
	r := &ops.CommitFileRequest{ObjectKey: fmt.Sprint("object-", s.serial), Format: 1, FileSize: 100 * int64(partitions)}
	for p := range partitions {
		b := ops.PlainBatch(idOf(topic), p, 10).At(100*int64(p), 100)
		b.BatchMaxTimestamp = 1 // the producer's clock must not count
		r.Batches = append(r.Batches, b)
	}
	s.do(r)
}

// consume commits the offsets of the first partitions.
func (s *state) consume(group, topic string, offsets ...int64) {
	s.serial++
	claimed := s.do(&ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: group,
		BrokerID: 1, BrokerEpoch: 1}}}).(*ops.ClaimGroupsResponse).Groups[0]
	require.Equal(s.t, ops.None, claimed.Error)
	commit := ops.OffsetCommit{GroupID: group, GroupEpoch: claimed.GroupEpoch, Sequence: s.serial}
	for p, offset := range offsets {
		commit.Offsets = append(commit.Offsets, ops.CommittedOffset{TopicID: idOf(topic), Partition: int32(p), Offset: offset})
	}
	s.do(&ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{commit}})
}

// rebalance begins a generation of a group, with that many members.
func (s *state) rebalance(group string, members int32) {
	require.NoError(s.t, s.store.Update(func(tx *store.WriteTx) error {
		g, _, err := tx.Group(group)
		require.NoError(s.t, err)
		g.Generation++
		g.Members = members
		g.EmptySince = store.Absent
		if members == 0 {
			g.EmptySince = s.now()
		}
		return tx.PutGroup(group, g)
	}))
}

func (s *state) walk(rows int) *Survey {
	w := &scan{read: s.read, clock: s.clock, schedule: s.schedule, lags: s.surveyor.Lags, rowsPerTx: rows, previous: s.last}
	require.NoError(s.t, w.run())
	return w.result
}

// after lets time pass and surveys. Wherever transactions end, the result must be the same.
func (s *state) after(d time.Duration) Overview {
	s.t.Helper()
	s.clock.Advance(d)
	whole := s.walk(MaxRows)
	for rows := 1; rows <= 5; rows++ {
		require.Equal(s.t, whole, s.walk(rows), "%d rows a transaction", rows)
	}
	s.last = whole
	return whole.Select(Selection{Limit: MaxRows})
}

func column[T, V any](rows []T, of func(T) V) (values []V) {
	for _, row := range rows {
		values = append(values, of(row))
	}
	return values
}
