package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ahead is a state whose clock was ten days ahead while one object was committed, fenced,
// and marked each.
func ahead(t *testing.T) *node {
	const tenDays = 864_000_000
	n := play(t, ops.DefaultSettings(), createA, commit("before", batch(0, 1))) // 1000, 1010
	n.play(tenDays, commit("ahead", batch(0, 1)), isSafe("fenced ahead", true, "true", 1))
	return n
}

func (n *node) setClock(ms int64) ops.ClockSet {
	answer, err := n.run(&ops.SetClock{ClockMs: ms}, ms)
	require.NoError(n.t, err)
	return answer.(ops.ClockSet)
}

// set-clock takes the clock back and changes no row; what follows has the right time.
func TestSetClock(t *testing.T) {
	n := ahead(t)
	before := n.meta()
	require.Equal(t, ops.ClockSet{From: before.LastClockMs, To: 2000}, n.setClock(2000))
	require.EqualValues(t, 2000, n.meta().LastClockMs)
	require.Equal(t, before.Digest, n.meta().Digest)
	n.play(3000, commit("after", batch(0, 1)).wants(committed(accepted(20, 3000, 0))))

	logged := len(n.log)
	require.Equal(t, ops.ClockSet{From: 3000, To: 3000}, n.setClock(4000), "never forward")
	require.Len(t, n.log, logged)
	require.Error(t, (&ops.SetClock{}).Validate(ops.DefaultLimits()))
}

// Marks, fences and deletions that the wrong clock stamped stay in the order of their times
// among those from before and after, and every index agrees with its rows.
func TestSetClockKeepsWhatWasStamped(t *testing.T) {
	n := ahead(t)
	const all = 1 << 40
	n.play(864_000_100, commit("ahead-marked", batch(99, 1))) // no such partition: nothing refers to it
	n.setClock(2000)
	n.play(3000, commit("after-marked", batch(99, 1)), isSafe("fenced after", true, "true", 1))
	answer, code := n.do("get-files-to-delete", 3000, []byte(`{"marked_before": 4000}`))
	require.Empty(t, code)
	require.Contains(t, string(answer), "after-marked")
	require.NotContains(t, string(answer), "ahead-marked", "later by as much, never earlier")
	n.play(604_800_000+3010, removed("expire-fences", `{"max_rows": 0}`, 1, "", 1))
	n.play(all, removed("expire-fences", `{"max_rows": 0}`, 1, "", 1))
	n.reopen()
}

// What may be too old stays, and what may have ended holds, while nobody can tell; sizes and a
// time of 0 need no clock.
func TestKeepAges(t *testing.T) {
	settings := ops.DefaultSettings()
	n := play(t, settings, createA, commit("a", batch(0, 1)), commit("b", batch(0, 1)), isSafe("fenced", true, "true", 1))
	const late = 1 << 40
	keep := func(w ops.Write) (any, error) {
		kept, s := ops.WithoutAgeChecks(w, settings)
		out, err := ops.Run(kept, s, n.view, func() int64 { return late }, func(cmd ops.Command) (any, error) { return n.propose(cmd, late) })
		return out.Answer, err
	}
	topic := store.TopicID{}
	require.NoError(t, topic.UnmarshalText([]byte(expand("@a"))))
	retain := func(bytes, ms int64) int64 {
		answer, err := keep(&ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{TopicID: topic, RetentionBytes: bytes, RetentionMs: ms}}})
		require.NoError(t, err)
		return answer.(*ops.EnforceRetentionResponse).Responses[0].BatchesDeleted
	}
	require.Zero(t, retain(-1, 1))
	require.EqualValues(t, 1, retain(100, 1))
	logged := len(n.log)
	for _, w := range []ops.Write{&ops.ExpireFencesRequest{}, &ops.ExpireReplaysRequest{}, &ops.ExpireProducersRequest{IdleBefore: late}} {
		_, err := keep(w)
		require.NoError(t, err)
	}
	_, err := keep(&ops.CommitFileRequest{ObjectKey: "fenced", Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 1).At(0, 1)}})
	require.ErrorIs(t, err, &ops.Error{Code: ops.ObjectKeyFenced})
	answer, err := keep(&ops.CommitFileRequest{ObjectKey: "fenced", Batches: []ops.CommitBatch{}})
	require.NoError(t, err)
	require.Empty(t, answer.(*ops.CommitFileResponse).Batches, "makes no file")
	require.Len(t, n.log, logged)
	require.EqualValues(t, 1, retain(-1, 0))
}

// Answers to commits that a clock ahead has stamped are kept for longer by as much, and do
// not keep those behind them.
func TestExpireReplaysBehindTheFuture(t *testing.T) {
	settings := rows(2)
	settings.ReplayRetentionMs = 100
	for _, wrong := range []int{0, 1, 2, 7} {
		n := newNode(t, settings)
		n.level(ops.ClockLevel)
		for i := range wrong {
			n.play(864_000_000, commit(fmt.Sprint("ahead", i), batch(99, 1)))
		}
		n.setClock(500)
		for i := range 5 {
			n.play(1000, commit(fmt.Sprint("right", i), batch(99, 1)))
		}
		n.play(1100, removed("expire-replays", `{"max_rows": 0}`, 0, "", 0))
		n.play(1101, removed("expire-replays", `{"max_rows": 0}`, 5, "", 3))
		require.EqualValues(t, wrong, n.meta().Totals.Replays)
		n.play(864_000_102, removed("expire-replays", `{"max_rows": 0}`, wrong, "", (wrong+1)/2))
	}
}
