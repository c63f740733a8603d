package ops_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var bothLevels = []uint64{ops.TiersLevel - 1, ops.TiersLevel}

const cleaned = `, "remote_cleaned": true`

func blocked(logStart int) string { return pruned(logStart, 0, false) + `, "blocked": true` }

// threeAbove are acknowledged batches at 50 to 79, which exist nowhere else.
var threeAbove = commit("k", batch(0, 1), batch(0, 2), batch(0, 3))

// What remote storage lists above an operator's seal are leftovers of the classic log: no
// claim of it takes diskless records, until somebody has cleaned it.
func TestNothingIsPrunedAboveAnOperatorsSeal(t *testing.T) {
	for _, level := range bothLevels {
		n := newNode(t, ops.DefaultSettings())
		n.level(level)
		now := n.play(startMs, append(pendingA(1), overrides(0, 50, 0, 100, ""), threeAbove, flags(0, 1, 1, 0, 99),
			prune(79, 0, blocked(0), 0), prune(99, 0, blocked(0), 0))...)
		require.Equal(t, level == ops.TiersLevel, n.stands(0).Blocked)
		if level < ops.TiersLevel {
			n.level(ops.TiersLevel) // who sealed is known from before
		}
		now = n.play(now, prune(79, 0, blocked(0), 0),
			overrides(0, -1, 0, 0, cleaned+`, "dry_run": true`).logs(0), overrides(0, 49, 0, 0, cleaned).logs(0).wants(`{"error": "INVALID_REQUEST", "message": "seal_offset: the seal cannot be changed with remote_cleaned; set it to -1"}`),
			overrides(0, 50, 0, 0, cleaned+`, "clear_producer_states": true`).logs(0).wants(`{"error": "INVALID_REQUEST", "message": "clear_producer_states: cannot be combined with remote_cleaned; send separate requests"}`), prune(79, 0, blocked(0), 0),
			overrides(0, -1, 0, 0, cleaned), overrides(0, 50, 0, 0, cleaned).logs(0))
		require.False(t, n.stands(0).Blocked)
		n.play(now, prune(69, 0, pruned(70, 2, false), 1))
	}
}

// A seal that moves down leaves more of the classic log above it.
func TestNextSealBlocksAgain(t *testing.T) {
	n, now := playTiers(t, ops.DefaultSettings(), append(pendingA(1), overrides(0, 50, 0, 100, ""), overrides(0, -1, 0, 0, cleaned))...)
	require.False(t, n.stands(0).Blocked)
	n.play(now, overrides(0, 40, 0, 100, ""), flags(0, 1, 1, 0, 99), prune(45, 0, blocked(0), 0))
}

// While the prefix is being uploaded, what brokers say of tiered storage is of the prefix.
func TestPrefixThatIsUploadedIsNotPruned(t *testing.T) {
	for _, level := range bothLevels {
		n := newNode(t, ops.DefaultSettings())
		n.level(level)
		n.play(startMs, append(pendingA(1), seals(0, 1, 1, 0, 50), threeAbove, prune(49, 0, pruned(0, 0, false), 0), prune(69, 0, pruned(0, 0, false), 0),
			flags(0, 1, 1, 0, 49), prune(49, 0, pruned(50, 0, false), 1), earliest(0), prune(69, 0, pruned(70, 2, false), 1))...)
	}
}

// After a restore remote storage may list records that the state has lost. That holds for
// every topic it had, also for what they get later, and not for new ones.
func TestNothingIsPrunedAfterTheStateWasSetBack(t *testing.T) {
	n, now := playTiers(t, ops.DefaultSettings(), createA, fourBatches)
	doubt := &ops.DoubtTiers{Doubt: store.TierDoubt{Index: n.index, CreatedMs: now}}
	n.settings.TierDoubt = doubt.Doubt // the leader knows of it before the state does
	now = n.play(now, prune(19, 0, blocked(0), 0), step{"override-switch", `{"topic_id": "@a", "partition": 0, "seal_offset": -1, "log_start_offset": 0, "log_end_offset": 0` + cleaned + `}`, "NO_LEADER", 0})
	for _, logged := range []int{1, 0} {
		before := len(n.log)
		_, err := n.run(doubt, now)
		require.NoError(t, err)
		require.Len(t, n.log, before+logged)
	}
	require.Equal(t, ops.UnknownTopicOrPartition, n.stands(0).Error)
	require.True(t, n.stands(0).Blocked)
	now = n.play(now+1, prune(19, 0, blocked(0), 0),
		step{"create-topics", `{"topics": [{"topic_id": "@a", "topic_name": "a", "num_partitions": 3}, {"topic_id": "@b", "topic_name": "b", "num_partitions": 1}]}`, "", 2},
		commit("l", `"topic_id": "@a", "partition": 2, "base_offset": 0, "last_offset": 9, "batch_max_timestamp": 1`, `"topic_id": "@b", "partition": 0, "base_offset": 0, "last_offset": 9, "batch_max_timestamp": 1`),
		step{"prune-diskless-logs", `{"requests": [{"topic_id": "@a", "partition": 2, "highest_remote_offset": 9}, {"topic_id": "@b", "partition": 0, "highest_remote_offset": 9}], "max_batches": 0}`,
			`{"responses": [{"topic_id": "@a", "partition": 2, ` + blocked(0) + `}, {"topic_id": "@b", "partition": 0, ` + pruned(10, 1, false) + `}]}`, 1},
		overrides(0, -1, 0, 0, cleaned), prune(19, 0, pruned(20, 2, false), 1))
	doubt.Doubt = store.TierDoubt{Index: n.index, CreatedMs: now}
	_, err := n.run(doubt, now)
	require.NoError(t, err)
	n.play(now, prune(29, 0, blocked(20), 0))
}

// A prune that was proposed before the state knew better takes nothing either.
func TestPruneUnderWayStops(t *testing.T) {
	n, now := playTiers(t, rows(1), createA, fourBatches)
	parts := 0
	w := &ops.PruneDisklessLogsRequest{Requests: []ops.PruneLog{{TopicID: topicID(t, "@a"), HighestRemoteOffset: 29}}}
	out, err := ops.Run(w, n.settings, n.store.View, func() int64 { return now }, func(cmd ops.Command) (any, error) {
		if parts++; parts == 2 {
			_, err := n.run(&ops.DoubtTiers{Doubt: store.TierDoubt{Index: n.index, CreatedMs: now}}, now)
			require.NoError(t, err)
		}
		return n.propose(cmd, now)
	})
	require.NoError(t, err)
	require.Equal(t, []ops.PrunedLog{{TopicID: topicID(t, "@a"), Error: ops.None, LogStartOffset: 10, BatchesDeleted: 1, BytesDeleted: 100, Blocked: true}},
		out.Answer.(*ops.PruneDisklessLogsResponse).Responses)
}

// After an unclean election remote storage may list records that the log has lost, under
// offsets that others have since: the switch would take those for the prefix, and delete it.
func TestSwitchAfterAnUncleanElectionWaitsForCleaning(t *testing.T) {
	for _, level := range bothLevels {
		n := newNode(t, ops.DefaultSettings())
		n.level(level)
		now := n.play(startMs, append(liveBrokers(2), partitions(1, "1, 2", tiered+`, "unclean.leader.election.enable": "true"`),
			fences(1), fences(2), unfences(1), elects(0, "unclean"), unfences(2))...)
		stands := n.stands(0)
		now = n.play(now, alters(0, 1, int(stands.LeaderEpoch), int(stands.PartitionEpoch), member(1)+","+member(2)),
			partitions(1, "1, 2", `"unclean.leader.election.enable": "false"`))
		if level < ops.TiersLevel {
			n.play(now, beginA)
			continue
		}
		waits := beginA.logs(0).wants(`{"error": "INVALID_REQUEST", "message": "partition 0: an unclean election may have lost records that remote storage still lists; delete those there, then: cpnode switch override TOPIC 0 --remote-cleaned"}`)
		now = n.play(now, waits, overrides(0, -1, 0, 0, cleaned+`, "dry_run": true`).logs(0), waits,
			overrides(0, -1, 0, 0, cleaned), overrides(0, -1, 0, 0, cleaned).wants(`{"error": "UNKNOWN_TOPIC_OR_PARTITION", "message": "the partition has neither a diskless log nor an unclean election"}`).logs(0))
		n.play(now, beginA)
	}
}
