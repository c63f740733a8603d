package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// In these tests topic a is deleted at trashedMs, and due a day later.
const trashedMs, dueMs = 2000, 86_402_000

var (
	trashA      = trash("", `"logs_deleted": 2, "purge_at": 86402000`, 1)
	undeleteA   = undelete("", `"error": "NONE", "logs_restored": 2`, 1)
	tooLateForA = undelete("", `"error": "INVALID_REQUEST", "logs_restored": 0, "message": "the topic is permanently deleted"`, 0)
)

func trash(options, want string, entries int) step {
	return step{"trash-topics", `{"topic_ids": ["@a"]` + options + `}`, `{"topics": [{"topic_id": "@a", ` + want + `}]}`, entries}
}

func undelete(name, want string, entries int) step {
	return step{"undelete-topic", fmt.Sprintf(`{"topic_id": "@a", "topic_name": %q}`, name), "{" + want + "}", entries}
}

func purgeOf(limit, batches, logs int, more bool, entries int) step {
	return step{"purge-deleted-logs", fmt.Sprintf(`{"max_batches": %d}`, limit), fmt.Sprintf(
		`{"batches_deleted": %d, "logs_purged": %d, "files_marked": %[1]d, "more_remain": %[3]t, "cap_reached": %[3]t}`, batches, logs, more), entries}
}

// withTopicA has two batches in the first of two partitions.
func withTopicA(t *testing.T) *node {
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.UndeleteLevel)
	n.play(startMs, createA, commit("a", batch(0, 1)), commit("b", batch(0, 1)))
	return n
}

func TestUndeleteLeavesTheStateAsItWas(t *testing.T) {
	n := withTopicA(t)
	before := n.meta()
	n.play(trashedMs, trash(`, "dry_run": true`, `"logs_deleted": 2, "purge_at": 86402000`, 0))
	n.play(trashedMs, trashA, trash("", `"logs_deleted": 0, "purge_at": 86402000`, 0), purgeOf(0, 0, 0, false, 0))
	n.reopen()
	n.play(dueMs+1, undeleteA, undelete("", `"error": "NONE", "logs_restored": 0`, 0), purgeOf(0, 0, 0, false, 0))
	require.Equal(t, before.Digest, n.meta().Digest)
	require.Equal(t, before.Totals, n.meta().Totals)
	var lives []bool
	require.NoError(t, n.view(func(tx *store.ReadTx) error {
		return tx.Events(before.AppliedIndex, func(e *store.Event) bool {
			lives = append(lives, e.Changes[0].TopicRow != nil)
			return true
		})
	}))
	require.Equal(t, []bool{false, true}, lives, "watchers see it go and come")
}

func TestPurgeWaitsForThePurgeTime(t *testing.T) {
	n := withTopicA(t)
	n.play(trashedMs, trashA)
	n.play(dueMs-1, purgeOf(0, 0, 0, false, 0))
	n.play(dueMs, purgeOf(1, 1, 0, true, 2), tooLateForA)
	n.reopen()
	n.play(dueMs, purgeOf(0, 1, 2, false, 2),
		undelete("", `"error": "UNKNOWN_TOPIC_ID", "logs_restored": 0, "message": "there is no such topic, or it was purged"`, 0))
}

func TestPurgeCapBoundsWhatLeavesTheTrash(t *testing.T) {
	n := withTopicA(t)
	n.play(startMs, step{"create-topics", `{"topics": [{"topic_id": "@b", "topic_name": "b", "num_partitions": 1}]}`, "", 1},
		step{"trash-topics", `{"topic_ids": ["@b"]}`, "", 1})
	n.play(trashedMs, trashA)
	n.play(dueMs, purgeOf(1, 0, 1, true, 2), undeleteA)
}

func TestUndeleteUnderAnotherName(t *testing.T) {
	withTopicA(t).play(trashedMs, trashA,
		step{"create-topics", `{"topics": [{"topic_id": "@b", "topic_name": "a", "num_partitions": 1}]}`, "", 1},
		undelete("", `"error": "TOPIC_ALREADY_EXISTS", "logs_restored": 0, "message": "the name is already used by topic @b"`, 0),
		undelete("old", `"error": "NONE", "logs_restored": 2`, 1),
		undelete("other", `"error": "INVALID_REQUEST", "logs_restored": 0, "message": "the topic is not deleted, and its name is old"`, 0))
}

func TestFinalDeletions(t *testing.T) {
	all := purgeOf(0, 2, 2, false, 2)
	withTopicA(t).play(trashedMs, trash(`, "now": true`, `"logs_deleted": 2`, 1), tooLateForA, all)
	withTopicA(t).play(trashedMs, trashA, trash(`, "now": true`, `"logs_deleted": 0`, 1), tooLateForA, all)
	withTopicA(t).play(trashedMs, step{"delete-topics", `{"topic_ids": ["@a"]}`, "", 1}, trash("", `"logs_deleted": 0`, 0), tooLateForA, all)
	n := withTopicA(t)
	n.settings.UndeleteWindowMs = 0
	n.play(trashedMs, trash("", `"logs_deleted": 2`, 1), tooLateForA, all)
}

// What was deleted for good needs no clock, and goes meanwhile.
func TestTrashStaysWhileAgesAreUnknown(t *testing.T) {
	n := withTopicA(t)
	n.play(trashedMs, trashA, step{"create-topics", `{"topics": [{"topic_id": "@b", "topic_name": "b", "num_partitions": 3}]}`, "", 1},
		step{"delete-topics", `{"topic_ids": ["@b"]}`, "", 1})
	kept, _ := ops.WithoutAgeChecks(&ops.PurgeDeletedLogsRequest{}, n.settings)
	answer, err := n.run(kept, 2*dueMs)
	require.NoError(t, err)
	require.Equal(t, &ops.PurgeDeletedLogsResponse{LogsPurged: 3}, answer)
	n.play(trashedMs, undeleteA)
}
