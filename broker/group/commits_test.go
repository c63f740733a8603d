package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// Commits reach the control plane in order, in batches, with one request in flight.
func TestCommitOrder(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	reached, release := make(chan struct{}, 1), make(chan struct{})
	h.plane.fail(func(any) (error, bool) {
		reached <- struct{}{}
		<-release
		return nil, true
	})
	settled := []func() error{a.commit(1)}
	receive(t, reached)
	for offset := range int64(50) {
		settled = append(settled, a.commit(50-offset)) // a lower offset is a legal commit
	}
	require.Empty(t, reached, "one at a time")
	close(release)
	for _, wait := range settled {
		require.NoError(t, wait())
	}
	require.EqualValues(t, 1, h.plane.offset("g", 0))
	require.Len(t, h.plane.sent, 2)
	last := int64(0)
	for _, sent := range h.plane.sent {
		for _, c := range sent.Commits {
			require.Greater(t, c.Sequence, last)
			last = c.Sequence
		}
	}
}

// A commit of unknown outcome is never sent again; a commit that was certainly rejected is.
func TestCommitOutcomes(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	a.generation = -1
	require.NoError(t, a.commit(0)())
	h.plane.failTimes(1, ops.Errorf(ops.OutcomeUnknown, "test"), true)
	require.Equal(t, kerr.CoordinatorNotAvailable, a.commit(1)())
	require.Len(t, h.plane.sent, 2)
	require.NoError(t, a.commit(2)())
	require.Len(t, h.plane.sent, 3)
	require.EqualValues(t, 2, h.plane.offset("g", 0))

	h.plane.failTimes(2, ops.Errorf(ops.NoLeader, "test"), false)
	settled := make(chan error, 1)
	wait := a.commit(3)
	go func() { settled <- wait() }()
	h.passTime(func() bool { return len(settled) > 0 })
	require.NoError(t, receive(t, settled))
	require.EqualValues(t, 3, h.plane.offset("g", 0))

	h.plane.failTimes(1000, ops.Errorf(ops.NoLeader, "test"), false)
	wait = a.commit(4)
	go func() { settled <- wait() }()
	h.passTime(func() bool { return len(settled) > 0 })
	require.Equal(t, kerr.CoordinatorNotAvailable, receive(t, settled))
	h.plane.failTimes(1, ops.Errorf(ops.RequestTooLarge, "test"), false)
	require.Equal(t, kerr.UnknownServerError, a.commit(5)())
	require.EqualValues(t, 3, h.plane.offset("g", 0))
}

// holdCommits lets each commit report that it has reached the control plane, and wait there until release is closed.
func holdCommits(fail func(func(any) (error, bool))) (reached, release chan struct{}) {
	reached, release = make(chan struct{}, 10), make(chan struct{})
	fail(func(request any) (error, bool) {
		if _, ok := request.(*ops.CommitOffsetsRequest); ok {
			reached <- struct{}{}
			<-release
		}
		return nil, true
	})
	return reached, release
}

// A partition's new owner sees the earlier commits, even commits that no caller waited for.
func TestCommitBeforeAssignment(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	reached, release := holdCommits(h.plane.fail)
	settled := a.commit(1)
	receive(t, reached)
	a.joined(a.join())
	gets := a.sync()
	h.eventually("the leader has shared out", func() bool { return look(h, func(g *group) bool { return g.assigned }) })
	require.Len(t, h.plane.puts, 2, "the reserved generations and the first assignment")
	close(release)
	require.NoError(t, settled())
	a.synced(gets)
	require.Len(t, h.plane.puts, 3)
}

// A static member's replacement would otherwise read an offset that a queued commit is about to change.
func TestCommitBeforeStaticTakeover(t *testing.T) {
	h := newCluster(t)
	old := h.static("i")
	h.gather(old)
	reached, release := holdCommits(h.plane.fail)
	settled := old.commit(1)
	receive(t, reached)
	next := h.static("i")
	joins := next.join()
	h.eventually("the join is answered or queued", func() bool {
		return len(joins) > 0 || look(h, func(g *group) bool { return g.term.commits.peek() != nil })
	})
	early := len(joins) > 0
	close(release)
	require.False(t, early, "the replacement joined before the commit was stored")
	require.NoError(t, settled())
	next.joined(joins)
}

// Simple consumers, and tools, commit without being members while the group is empty.
func TestCommitWithoutMembers(t *testing.T) {
	h := newCluster(t)
	simple := h.consumer()
	simple.generation = -1
	require.NoError(t, simple.commit(4)())
	a := h.consumer()
	h.gather(a)
	require.Equal(t, kerr.UnknownMemberID, simple.commit(5)())
	late := *a
	late.generation--
	require.Equal(t, kerr.IllegalGeneration, late.commit(5)())
	require.EqualValues(t, 4, h.plane.offset("g", 0))
	require.NoError(t, a.leave())
	require.NoError(t, simple.commit(6)())
}

// An invalid offset gets its own error code.
func TestCommitOffsets(t *testing.T) {
	h := newCluster(t)
	offsets := []ops.CommittedOffset{
		{TopicID: topic, Partition: 1, Offset: 1},
		{TopicID: topic, Partition: 2, Offset: -1},
		{TopicID: missingTopic, Offset: 1},
		{TopicID: topic, Partition: 3, Metadata: strings.Repeat("m", 4097)},
		{TopicID: topic, Partition: 4, Offset: 1, Metadata: strings.Repeat("m", 4096)},
	}
	code, each := h.Commit(Commit{Group: "g", Generation: -1, Offsets: offsets})()
	require.Zero(t, code)
	require.Equal(t, []int16{0, 0, kerr.UnknownTopicOrPartition.Code, kerr.OffsetMetadataTooLarge.Code, 0}, each)
	require.EqualValues(t, 1, h.plane.offset("g", 4))

	code, each = h.Commit(Commit{Group: "g", Generation: -1})()
	require.Zero(t, code)
	require.Empty(t, each)

	many := make([]ops.CommittedOffset, 20_000)
	for i := range many {
		many[i] = ops.CommittedOffset{TopicID: topic, Partition: int32(i), Offset: int64(i)}
	}
	before := len(h.plane.sent)
	code, _ = h.Commit(Commit{Group: "g", Generation: -1, Offsets: many})()
	require.Zero(t, code)
	require.EqualValues(t, 19_999, h.plane.offset("g", 19_999))
	for _, sent := range h.plane.sent[before:] {
		size := 0
		for _, c := range sent.Commits {
			size += len(c.Offsets)
		}
		require.LessOrEqual(t, size, 10_000, "what a request may hold")
	}
}

// A member that commits is alive.
func TestCommitKeepsSession(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	for range 3 {
		h.advance(session - time.Second)
		require.NoError(t, a.commit(1)())
	}
}

// Occasional commits of many clients are batched. A client that commits often does not wait, and flushes the waiting commits.
func TestCommitsGather(t *testing.T) {
	h := newCluster(t)
	h.commitLinger = commitLinger
	a := h.consumer()
	h.gather(a)
	h.plane.claim(1, 7, "x", "y")
	commit := func(group string) <-chan int16 {
		wait, code := h.Commit(Commit{Group: group, Generation: -1, Offsets: []ops.CommittedOffset{{TopicID: topic}}}), make(chan int16, 1)
		go func() {
			c, _ := wait()
			code <- c
		}()
		return code
	}
	require.NoError(t, a.commit(1)())
	x, y := commit("x"), commit("y")
	require.Never(t, func() bool { return len(x)+len(y) > 0 }, 20*time.Millisecond, time.Millisecond)
	h.advance(commitLinger)
	require.Zero(t, receive(t, x))
	require.Zero(t, receive(t, y))
	require.Len(t, h.plane.sent, 2)

	h.endLinger()
	h.advance(frequentCommitInterval)
	require.NoError(t, a.commit(2)())
	next := commit("x") // the last check of Never may still read x
	require.NoError(t, a.commit(3)())
	require.Zero(t, receive(t, next))
	require.Len(t, h.plane.sent, 4)
}

// endLinger stops the idle sender. A sender that noticed the clock's jump late would linger again, while time stands still.
func (h *cluster) endLinger() {
	current := h.current()
	current.commits.skipLinger()
	h.eventually("the sender stops", func() bool {
		current.mu.Lock()
		defer current.mu.Unlock()
		return !current.commits.running
	})
}

// The clock stands still, so a commit that waited for others would never be sent.
func TestTransactionalCommitIsSentAtOnce(t *testing.T) {
	h := newCluster(t)
	h.commitLinger = commitLinger
	h.plane.claim(1, 7, "x")
	offsets, code := []ops.CommittedOffset{{TopicID: topic}}, make(chan int16, 1)
	_, each := h.Commit(Commit{Group: "x", Generation: -1, Offsets: offsets})()
	require.Equal(t, []int16{0}, each)
	wait := h.Commit(Commit{
		Group:       "g",
		Generation:  -1,
		Offsets:     offsets,
		Transaction: &Transaction{ID: "app", ProducerID: 3, ProducerEpoch: 2, AddsGroup: true},
	})
	go func() {
		c, _ := wait()
		code <- c
	}()
	require.Zero(t, receive(t, code))
	require.Equal(t, "app", h.plane.sent[1].Commits[0].TransactionalID)
}

// A group that commits in a loop delays only itself, also when it has filled the queue.
func TestGroupsTakeTurnsToCommit(t *testing.T) {
	h := newCluster(t)
	h.plane.claim(1, 7, "busy")
	require.Zero(t, h.Coordinates(t.Context(), "g"))
	require.Zero(t, h.Coordinates(t.Context(), "busy"))
	reached, release := make(chan struct{}, 1000), make(chan struct{})
	h.plane.fail(func(any) (error, bool) {
		reached <- struct{}{}
		<-release
		return nil, true
	})
	offsets := slices.Repeat([]ops.CommittedOffset{{Metadata: strings.Repeat("m", 4096)}}, 300)
	large := Commit{Group: "busy", Generation: -1, Offsets: offsets}
	h.Commit(large)
	receive(t, reached)
	for range maxQueuedBytes >> 20 {
		h.Commit(large)
	}
	code, _ := h.Commit(large)()
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, code)

	quiet := h.Commit(Commit{Group: "g", Generation: -1, Offsets: []ops.CommittedOffset{{TopicID: topic}}})
	close(release)
	code, _ = quiet()
	require.Zero(t, code)
	h.Leave()
	require.Equal(t, "g", h.plane.sent[1].Commits[1].GroupID)
}

// UNKNOWN_SERVER_ERROR would end a consumer that another broker can serve.
func TestTroubleOfThisBrokerIsRetriable(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	for _, code := range []ops.Code{ops.ClusterReadOnly, ops.NodeCorrupt, ops.Internal} {
		h.plane.failTimes(1, ops.Errorf(code, "test"), false)
		require.Equal(t, kerr.CoordinatorNotAvailable, a.commit(1)(), code)
	}
}
