package group

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

func TestConsumerStorage(t *testing.T) {
	inWorlds(t, map[string]func(*testing.T, *world){
		"failover":               testFailoverMovesNothing,
		"answer after the write": testAnswerFollowsWrite,
		"late write":             testLateWrite,
		"many members":           testManyMembers,
		"conversion":             testConversion,
		"not convertible":        testNotConvertible,
		"crash in a conversion":  testCrashInConversion,
		"empty":                  testEmptyGroupChangesType,
	})
}

var errUnknown = ops.Errorf(ops.OutcomeUnknown, "the answer was lost")

func testFailoverMovesNothing(t *testing.T, w *world) {
	a, b, c := w.modern("a", "t"), w.modern("b", "t"), w.modern("c", "t")
	w.settle([]int{4}, c)
	w.settle([]int{2, 2}, c, a)
	before := w.describe()
	w.advance(44 * time.Second)
	w.failOver()
	w.settle([]int{2, 2}, c, a)
	require.ElementsMatch(t, before.Members, w.describe().Members)

	require.NoError(t, b.step())
	w.idle()
	require.NoError(t, a.send(a.bare(a.epoch)))
	require.NoError(t, c.send(c.bare(c.epoch)))
	w.failOver() // while a partition is being given up
	w.eventually("a target", func() bool {
		return b.step() == nil && len(w.describe().Members[1].TargetAssignment.TopicPartitions) > 0
	})
	require.NoError(t, b.step())
	require.Empty(t, b.holds())
	w.settle([]int{len(a.holds()), 1, len(c.holds())}, a, b, c)
}

func testAnswerFollowsWrite(t *testing.T, w *world) {
	arrived, proceed := make(chan struct{}), make(chan struct{})
	w.intercept(func(_ *ops.PutGroupRequest, send func() error) error {
		w.intercept(nil)
		close(arrived)
		<-proceed
		return send()
	})
	a, answered := w.modern("a", "t"), make(chan error, 1)
	go func() { answered <- a.step() }()
	receive(t, arrived)
	w.eventually("a target", func() bool { return w.describe().AssignmentEpoch == 2 })
	require.Empty(t, answered)
	close(proceed)
	require.NoError(t, receive(t, answered))
}

// A write whose outcome stays unknown arrives after the coordinator has continued without the write.
func testLateWrite(t *testing.T, w *world) {
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{2, 2}, a, b)
	var late *ops.PutGroupRequest
	w.intercept(func(r *ops.PutGroupRequest, _ func() error) error {
		late = r
		w.clock.Advance(retryTimeout)
		return errUnknown
	})
	require.Equal(t, kerr.CoordinatorNotAvailable, b.send(b.bare(leaveEpoch)))
	w.idle()
	w.intercept(nil)
	require.NoError(t, b.step())
	answer, err := w.PutGroup(t.Context(), late)
	require.NoError(t, err)
	require.Equal(t, ops.InvalidRequest, answer.Error)
	w.failOver()
	w.settle([]int{2, 2}, a, b)
}

// Members that come together share entries, and each entry leaves a state in which no partition has two owners.
func testManyMembers(t *testing.T, w *world) {
	w.topic("t", 600)
	rows := map[string]memberRow{}
	members := make([]*modern, 200)
	arrived := make(chan struct{}) // holds the first write back until all have joined, or a busy machine would let them come one by one
	var joinWrites atomic.Int64
	w.intercept(func(r *ops.PutGroupRequest, send func() error) error {
		<-arrived
		if len(rows) < len(members) {
			joinWrites.Add(1)
		}
		for _, m := range r.MemberStates {
			delete(rows, m.MemberID)
			if len(m.State) > 0 {
				rows[m.MemberID], _ = decodeRow(m.MemberID, m.State)
			}
		}
		held := map[ops.LogRef]bool{}
		for _, row := range rows {
			for _, p := range slices.Concat(row.Assigned, row.Revoking) {
				if held[p.Log()] || len(rows) != int(r.Members) {
					t.Errorf("%v is stored twice, or %d members as %d", p.Log(), len(rows), r.Members)
				}
				held[p.Log()] = true
			}
		}
		return send()
	})
	var all sync.WaitGroup
	stepAll := func() {
		for _, m := range members {
			all.Go(func() { _ = m.step() })
		}
	}
	for i := range members {
		members[i] = w.modern(fmt.Sprint(i), "t")
	}
	stepAll()
	w.eventually("all have joined", func() bool { return len(w.describe().Members) == len(members) })
	close(arrived)
	all.Wait()
	require.LessOrEqual(t, joinWrites.Load(), int64(3))
	w.eventually("each has three", func() bool {
		stepAll()
		all.Wait()
		return !slices.ContainsFunc(members, func(m *modern) bool { return len(m.holds()) != 3 })
	})
}

func testConversion(t *testing.T, w *world) {
	w.topic("t", 6)
	eager, cooperative, a := w.legacy(false, 6), w.legacy(true, 6), w.modern("a", "t")
	cooperative.instance = new("i")
	w.settle([]int{6}, cooperative)
	w.settle([]int{3, 3}, eager, cooperative)
	generation := eager.generation
	require.NoError(t, a.step())
	require.Greater(t, a.epoch, generation+reservedGenerations-3, "above the reserved generations")
	w.idle()
	require.NoError(t, a.step())
	require.Empty(t, a.holds(), "classic members keep their partitions")
	require.NoError(t, w.commit(eager.id, generation, "t", eager.has[0]))
	w.settle([]int{2, 2, 2}, eager, cooperative, a)
	require.Equal(t, kerr.IllegalGeneration, w.commit(eager.id, generation, "t", a.has[w.topics["t"]][0]))

	joins, other := eager.joins, w.modern("other", "elsewhere")
	w.failOver()
	w.settle([]int{2, 2, 2, 0}, eager, cooperative, a, other)
	require.Equal(t, joins, eager.joins, "it had nothing to give up or to take")
	require.NoError(t, other.send(other.bare(leaveEpoch)))
	connect := &kmsg.JoinGroupRequest{
		Group: w.id, ProtocolType: "connect", SessionTimeoutMillis: 45_000, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "sticky"}},
	}
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, w.Join(t.Context(), Client{}, connect).ErrorCode)

	had, successor := cooperative.holds(), w.modern("successor", "t").static("i")
	require.NoError(t, successor.step())
	require.Equal(t, had, successor.holds())
	require.Equal(t, kerr.FencedInstanceID, cooperative.step())

	require.NoError(t, a.send(a.bare(leaveEpoch)))
	require.NoError(t, successor.send(successor.bare(leaveEpoch)))
	w.idle()
	kind, rows := w.stored()
	require.Equal(t, []any{"", 0}, []any{kind, rows})
	w.failOver()
	require.NoError(t, w.commit(eager.id, eager.generation, "t", eager.has[0]), "its epoch is its generation until it joins")
	w.settle([]int{6}, eager)
	require.Equal(t, joins+1, eager.joins)
	require.Equal(t, kerr.UnknownMemberID, a.send(a.bare(5)), "so that a member that had stalled joins again")
}

func testNotConvertible(t *testing.T, w *world) {
	streams, a := w.legacy(false, 4), w.modern("a", "t")
	streams.userData = []byte("tasks")
	w.settle([]int{4}, streams)
	require.Equal(t, kerr.GroupIDNotFound, a.step())
	require.Contains(t, *a.answer.ErrorMessage, "user data")
	require.NoError(t, streams.step())
	require.False(t, streams.rejoin)
}

func testCrashInConversion(t *testing.T, w *world) {
	first, second, a := w.legacy(true, 4), w.legacy(true, 4), w.modern("a", "t")
	w.settle([]int{4}, first)
	w.settle([]int{2, 2}, first, second)
	w.limits.Items = 2 // a member to a write
	w.intercept(func(r *ops.PutGroupRequest, send func() error) error {
		if r.MembersOnly {
			return send()
		}
		w.clock.Advance(retryTimeout)
		return errUnknown
	})
	require.Equal(t, kerr.CoordinatorNotAvailable, a.step())
	w.idle()
	kind, rows := w.stored()
	require.Equal(t, []any{"", 2}, []any{kind, rows})
	w.intercept(nil)
	w.failOver()
	joins := first.joins
	w.settle([]int{2, 2}, first, second)
	_, rows = w.stored()
	require.Equal(t, []int{joins, 0}, []int{first.joins, rows})
}

func testEmptyGroupChangesType(t *testing.T, w *world) {
	a, classic := w.modern("a", "t"), w.legacy(false, 4)
	w.settle([]int{4}, a)
	epoch := a.epoch
	require.NoError(t, w.commit("a", epoch, "t", 1))
	require.NoError(t, a.send(a.bare(leaveEpoch)))
	w.settle([]int{4}, classic)
	require.Greater(t, classic.generation, epoch)
	w.LeaveGroup(t.Context(), &kmsg.LeaveGroupRequest{Group: w.id, MemberID: classic.id})
	a.epoch = joinEpoch
	w.settle([]int{4}, a)
	require.Greater(t, a.epoch, classic.generation)
	offsets, err := w.GetOffsets(t.Context(), &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: w.id}}})
	require.NoError(t, err)
	require.Len(t, offsets.Groups[0].Offsets, 1)
}
