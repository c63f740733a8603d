package model

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	seed  = 1
	steps = 20_000
)

// wanted are the outcomes that a run must have reached: the operation, and the code of the error object, the error of an
// item, or a field of the answer that was true, not empty or not zero.
var wanted = []string{
	"create-topics NONE", "create-topics INVALID_REQUEST", "create-topics TOPIC_ALREADY_EXISTS", "create-topics error INVALID_REQUEST",
	"delete-topics logs_deleted", "list-topics topics", "list-topics next", "list-topics error INVALID_REQUEST",
	"describe-topic NONE", "describe-topic UNKNOWN_TOPIC_OR_PARTITION", "describe-topic error INVALID_REQUEST",
	"commit-file NONE", "commit-file UNKNOWN_TOPIC_OR_PARTITION", "commit-file INVALID_PRODUCER_EPOCH",
	"commit-file OUT_OF_ORDER_SEQUENCE_NUMBER", "commit-file duplicate", "commit-file replayed", "commit-file empty",
	"commit-file error INVALID_REQUEST", "commit-file error OBJECT_KEY_CONFLICT", "commit-file error OBJECT_KEY_FENCED",
	"commit-file wrapped inside", "commit-file wrapped between", "commit-file bumped", "commit-file joined",
	"commit-file clock went back",
	"find-batches NONE", "find-batches UNKNOWN_TOPIC_OR_PARTITION", "find-batches OFFSET_OUT_OF_RANGE", "find-batches batches",
	"list-offsets NONE", "list-offsets UNKNOWN_TOPIC_OR_PARTITION", "list-offsets UNSUPPORTED_VERSION", "list-offsets timestamp",
	"get-log-info NONE", "get-log-info UNKNOWN_TOPIC_OR_PARTITION", "get-log-info remote_log_start_offset",
	"get-producer-state NONE", "get-producer-state UNKNOWN_TOPIC_OR_PARTITION", "get-producer-state entries",
	"get-cross-tier-log-start NONE", "get-cross-tier-log-start UNKNOWN_TOPIC_OR_PARTITION",
	"delete-records NONE", "delete-records UNKNOWN_TOPIC_OR_PARTITION", "delete-records OFFSET_OUT_OF_RANGE",
	"prune-diskless-logs NONE", "prune-diskless-logs UNKNOWN_TOPIC_OR_PARTITION", "prune-diskless-logs batches_deleted",
	"prune-diskless-logs more_remain", "prune-diskless-logs start moved without a batch",
	"enforce-retention NONE", "enforce-retention UNKNOWN_TOPIC_OR_PARTITION", "enforce-retention batches_deleted",
	"purge-deleted-logs batches_deleted", "purge-deleted-logs logs_purged", "purge-deleted-logs files_marked",
	"purge-deleted-logs more_remain", "purge-deleted-logs cap_reached",
	"get-files-to-delete files",
	"delete-files NONE", "delete-files FILE_IN_USE", "delete-files error INVALID_REQUEST",
	"is-safe-to-delete-file safe", "is-safe-to-delete-file fenced", "is-safe-to-delete-file error INVALID_REQUEST",
	"list-files files", "list-files next",
	"advance-cross-tier-log-start NONE", "advance-cross-tier-log-start UNKNOWN_TOPIC_OR_PARTITION",
	"init-diskless-log NONE", "init-diskless-log INVALID_REQUEST", "init-diskless-log ALREADY_INITIALIZED",
	"init-diskless-log UNKNOWN_TOPIC_OR_PARTITION", "init-diskless-log TOPIC_ALREADY_EXISTS",
	"repair-diskless-log NONE", "repair-diskless-log UNKNOWN_TOPIC_OR_PARTITION",
	"register-broker NONE", "register-broker DUPLICATE_BROKER_REGISTRATION", "register-broker error INVALID_REQUEST",
	"broker-heartbeat NONE", "broker-heartbeat STALE_BROKER_EPOCH", "broker-heartbeat BROKER_ID_NOT_REGISTERED",
	"fence-broker NONE", "fence-broker BROKER_ID_NOT_REGISTERED", "unfence-broker NONE",
	"register-partitions NONE", "register-partitions INVALID_REQUEST", "register-partitions TOPIC_ALREADY_EXISTS",
	"alter-partition NONE", "alter-partition UNKNOWN_TOPIC_ID", "alter-partition UNKNOWN_TOPIC_OR_PARTITION", "alter-partition FENCED_LEADER_EPOCH",
	"alter-partition NOT_CONTROLLER", "alter-partition INVALID_REQUEST", "alter-partition INVALID_UPDATE_VERSION", "alter-partition INELIGIBLE_REPLICA",
	"elect-leader NONE", "elect-leader ELECTION_NOT_NEEDED", "elect-leader PREFERRED_LEADER_NOT_AVAILABLE", "elect-leader ELIGIBLE_LEADERS_NOT_AVAILABLE",
	"begin-switch NONE", "begin-switch INVALID_REQUEST", "begin-switch UNKNOWN_TOPIC_ID",
	"commit-seal NONE", "commit-seal INVALID_REQUEST", "commit-seal FENCED_LEADER_EPOCH", "commit-seal NOT_CONTROLLER",
	"commit-prefix-in-remote-storage NONE", "commit-prefix-in-remote-storage INVALID_REQUEST",
	"override-switch NONE", "override-switch INVALID_REQUEST", "override-switch to_offset",
	"describe-partitions NONE", "describe-partitions advertised_replicas", "describe-partitions producer_states",
	"expire-producers removed", "expire-fences removed", "expire-replays removed",
}

// wantedOfGroups are those that groupsLevel brought.
var wantedOfGroups = []string{
	"register-node-broker NONE", "register-node-broker error INVALID_REQUEST",
	"claim-groups NONE", "claim-groups BROKER_NOT_AVAILABLE", "claim-groups STALE_BROKER_EPOCH", "claim-groups BROKER_ID_NOT_REGISTERED",
	"put-group NONE", "put-group NOT_COORDINATOR", "put-group INVALID_REQUEST", "describe-groups NONE", "describe-groups GROUP_ID_NOT_FOUND",
	"list-groups groups", "list-groups more", "commit-offsets NONE", "commit-offsets NOT_COORDINATOR", "commit-offsets errors UNKNOWN_TOPIC_ID",
	"get-offsets offsets", "delete-offsets NONE", "delete-offsets NOT_COORDINATOR",
	"delete-groups errors NONE", "delete-groups errors NOT_COORDINATOR", "delete-groups errors GROUP_ID_NOT_FOUND", "delete-groups errors NON_EMPTY_GROUP",
	"expire-offsets offsets", "expire-offsets groups",
}

func TestGeneratorReachesEveryOutcome(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: takes thousands of random steps of the model")
	}
	for level, more := range map[int][]string{
		tiersLevel - 1: nil,
		tiersLevel:     {"prune-diskless-logs OFFSET_OUT_OF_RANGE", "advance-cross-tier-log-start OFFSET_OUT_OF_RANGE"},
	} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { reachOutcomes(t, atLevel(level), slices.Concat(wanted, more)) })
	}
}

func TestGeneratorReachesGroups(t *testing.T) { reachOutcomes(t, atLevel(groupsLevel), wantedOfGroups) }

func TestGeneratorReachesMerges(t *testing.T) {
	reachOutcomes(t, atLevel(mergesLevel), []string{
		"merge-batches NONE", "merge-batches UNKNOWN_TOPIC_OR_PARTITION", "merge-batches OFFSET_OUT_OF_RANGE", "merge-batches INVALID_REQUEST", "merge-batches replayed",
		"merge-batches error INVALID_REQUEST", "merge-batches error OBJECT_KEY_CONFLICT", "merge-batches error OBJECT_KEY_FENCED"})
}

func TestGeneratorReachesTheTrash(t *testing.T) {
	reachOutcomes(t, atLevel(undeleteLevel), []string{"trash-topics purge_at", "list-topics purge_at", "undelete-topic logs_restored",
		"undelete-topic TOPIC_ALREADY_EXISTS", "undelete-topic INVALID_REQUEST", "undelete-topic UNKNOWN_TOPIC_ID"})
}

func TestGeneratorReachesInlineFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: takes thousands of random steps of the model")
	}
	m := atLevel(inlineLevel)
	m.cfg.InlineBytes = 10_000
	reachOutcomes(t, m, []string{"commit-file error INLINE_REFUSED", "expire-gathered removed"})
}

func TestGeneratorReachesTransactions(t *testing.T) {
	m := atLevel(transactionsLevel)
	m.cfg.InlineBytes = 1 << 20
	reachOutcomes(t, m, []string{
		"init-producer NONE", "init-producer PRODUCER_FENCED", "init-producer error INVALID_REQUEST",
		"add-to-transaction number", "add-to-transaction PRODUCER_FENCED", "add-to-transaction errors UNKNOWN_TOPIC_OR_PARTITION",
		"end-transaction NONE", "end-transaction PRODUCER_FENCED", "end-transaction INVALID_TXN_STATE", "end-transaction INVALID_PRODUCER_ID_MAPPING",
		"end-transaction COORDINATOR_LOAD_IN_PROGRESS", "abort-transaction NONE", "abort-transaction INVALID_TXN_STATE",
		"commit-file INVALID_TXN_STATE", "commit-file INVALID_PRODUCER_ID_MAPPING", "commit-offsets INVALID_TXN_STATE", "commit-offsets INVALID_PRODUCER_EPOCH",
		"find-batches aborted", "get-offsets pending", "get-producer-state transactions", "describe-transactions partitions", "list-transactions next",
		"expire-transactions removed", "expire-aborts removed"})
}

func TestGeneratorReachesCompaction(t *testing.T) {
	m := atLevel(compactionLevel)
	m.cfg.InlineBytes = 1 << 20
	reachOutcomes(t, m, []string{
		"create-topics INVALID_CONFIG", "list-topics compacted_since", "describe-topic compacted_at", "describe-topic dirty_bytes",
		"find-logs-to-compact logs", "find-logs-to-compact leased", "begin-compaction passes", "begin-compaction expired_below", "begin-compaction max_span_ms",
		"compact-batches NONE", "compact-batches UNKNOWN_TOPIC_OR_PARTITION", "compact-batches OFFSET_OUT_OF_RANGE", "compact-batches INVALID_REQUEST",
		"compact-batches replayed", "compact-batches error INVALID_REQUEST", "compact-batches error OBJECT_KEY_CONFLICT", "compact-batches error OBJECT_KEY_FENCED"})
}

func TestGeneratorReachesShareGroups(t *testing.T) {
	reachOutcomes(t, atLevel(shareGroupsLevel), []string{
		"put-group GROUP_ID_NOT_FOUND", "commit-offsets GROUP_ID_NOT_FOUND", "list-share-clients client_ids",
		"alter-share-partitions errors NONE", "alter-share-partitions errors NON_EMPTY_GROUP",
		"claim-share-partitions runs", "claim-share-partitions INVALID_REQUEST", "claim-share-partitions STALE_BROKER_EPOCH",
		"put-share-partitions NONE", "put-share-partitions FENCED_STATE_EPOCH", "put-share-partitions INVALID_REQUEST",
		"get-share-partitions finished", "list-share-partitions lag", "list-share-partitions next"})
}

func TestGeneratorReachesTables(t *testing.T) {
	reachOutcomes(t, atLevel(tablesLevel), []string{
		"commit-table NONE", "commit-table INVALID_UPDATE_VERSION", "commit-table INVALID_REQUEST", "commit-table RESOURCE_NOT_FOUND",
		"commit-table error INVALID_REQUEST", "undelete-table NONE", "undelete-table DUPLICATE_RESOURCE", "list-tables brokers",
		"describe-table passed", "describe-table pending_since", "describe-table damage", "describe-table purge_at"})
}

func TestGeneratorReachesReplicasAndSourceDefaults(t *testing.T) {
	reachOutcomes(t, atLevel(replicaListsLevel), []string{"list-topics replicas", "list-topics inherited"})
}

func TestGeneratorReachesTableRewritesAndErasures(t *testing.T) {
	reachOutcomes(t, atLevel(tableRewritesLevel), []string{
		"alter-table NONE", "alter-table DUPLICATE_RESOURCE", "alter-table RESOURCE_NOT_FOUND", "alter-table error INVALID_REQUEST",
		"describe-table split", "describe-table rewrites", "describe-table rewritten",
		"erase-table-rows NONE", "erase-table-rows RESOURCE_NOT_FOUND", "erase-table-rows error INVALID_REQUEST",
		"get-table-erasures erasures", "describe-table erased", "describe-table erasure_at", "undelete-table INVALID_CONFIG"})
}

func TestGeneratorReachesMissedRows(t *testing.T) {
	reachOutcomes(t, atLevel(tableMissesLevel), []string{"describe-table missed"})
}

func TestGeneratorReachesMoves(t *testing.T) {
	reachOutcomes(t, atLevel(reclaimLevel), []string{"move-batches NONE", "move-batches UNKNOWN_TOPIC_OR_PARTITION",
		"move-batches OFFSET_OUT_OF_RANGE", "move-batches INVALID_REQUEST", "move-batches error OBJECT_KEY_CONFLICT"})
}

// atLevel is a model at a feature level.
func atLevel(level int) *Model {
	cfg := DefaultConfig()
	cfg.FeatureLevel = level
	return New(cfg)
}

func reachOutcomes(t *testing.T, m *Model, wanted []string) {
	g := NewGen(rand.New(rand.NewSource(seed)))
	reached := map[string]int{}
	missing := func() []string {
		return slices.DeleteFunc(slices.Clone(wanted), func(outcome string) bool { return reached[outcome] > 0 })
	}
	step := 0
	takeStep := func() (op string, nowMs int64, response any, code string) {
		op, nowMs, request := g.Next(m)
		response, code = m.Do(op, nowMs, request)
		require.NoError(t, m.Invariants(), "step %d: %s %s", step, op, request)
		step++
		return op, nowMs, response, code
	}
	for step < steps && len(missing()) > 0 {
		before := m.Clone()
		op, nowMs, response, code := takeStep()
		count(t, reached, op, response, code)
		countChange(reached, op, before, m, nowMs)
	}
	require.Empty(t, missing(), "never happened: %v", reached)
	for step < steps && !testing.Short() { // the remaining steps check only the invariants
		takeStep()
	}
}

// count notes the error object, or what the answer and each of its items hold.
func count(t *testing.T, reached map[string]int, op string, response any, code string) {
	if code != "" {
		reached[op+" error "+code]++
		return
	}
	text, err := json.Marshal(response)
	require.NoError(t, err)
	var answer map[string]any
	require.NoError(t, json.Unmarshal(text, &answer))
	countFields(reached, op, answer)
	if op == "commit-file" && len(answer["batches"].([]any)) == 0 {
		reached["commit-file empty"]++
	}
}

func countFields(reached map[string]int, op string, fields map[string]any) {
	for name, value := range fields {
		switch value := value.(type) {
		case string:
			if name == "error" {
				reached[op+" "+value]++
			} else if value != "" {
				reached[op+" "+name]++
			}
		case bool:
			if value {
				reached[op+" "+name]++
			}
		case float64:
			if value > 0 {
				reached[op+" "+name]++
			}
		case map[string]any:
			if name == "missed" {
				reached[op+" "+name]++
			}
		case []any:
			for _, item := range value {
				reached[op+" "+name]++
				switch item := item.(type) {
				case map[string]any:
					countFields(reached, op, item)
				case string:
					reached[op+" "+name+" "+item]++
				}
			}
		}
	}
}

// countChange notes what only the state shows.
func countChange(reached map[string]int, op string, before, after *Model, nowMs int64) {
	if op == "is-safe-to-delete-file" && after.changed {
		reached[op+" fenced"]++
	}
	if op == "commit-file" && after.changed && nowMs < after.lastClockMs {
		reached[op+" clock went back"]++
	}
	for id, t := range after.topics {
		for p, l := range t.logs {
			if old := before.log(target{id, p}); old != nil && after.changed {
				countLog(reached, op, old, l)
			}
		}
	}
}

func countLog(reached map[string]int, op string, before, after *log) {
	if after.start > before.start && len(after.batches) == len(before.batches) {
		reached[op+" start moved without a batch"]++
	}
	if op != "commit-file" {
		return
	}
	for _, b := range after.batches {
		if len(after.batches) > len(before.batches) && b.byteSize > 300 { // more than the generator gives one batch
			reached[op+" joined"]++
		}
	}
	for id, p := range after.producers {
		old := before.producers[id]
		if old != nil && p.epoch > old.epoch {
			reached[op+" bumped"]++
		}
		last := p.entries[len(p.entries)-1]
		if old == nil || p.epoch != old.epoch || last == old.entries[len(old.entries)-1] {
			continue
		}
		if last.last < last.base {
			reached[op+" wrapped inside"]++
		}
		if last.base == 0 {
			reached[op+" wrapped between"]++
		}
	}
}

func TestOnlyChangesMoveTheClock(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: takes thousands of random steps of the model")
	}
	for _, level := range []int{tiersLevel - 1, tiersLevel, groupsLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { onlyChangesMoveTheClock(t, atLevel(level)) })
	}
}

func onlyChangesMoveTheClock(t *testing.T, m *Model) {
	g := NewGen(rand.New(rand.NewSource(seed)))
	for step := range 3000 {
		op, nowMs, request := g.Next(m)
		before := m.Clone()
		response, code := m.Do(op, nowMs, request)
		what := fmt.Sprintf("step %d: %s %s: %v %s", step, op, request, response, code)
		if m.changed {
			require.Equal(t, max(nowMs, before.lastClockMs), m.lastClockMs, what)
			thereAndBack := op == "repair-diskless-log" || op == "create-topics" // two items of one request can undo each other
			require.True(t, thereAndBack || !assert.ObjectsAreEqual(before.state(), m.state()), what)
		} else {
			require.Equal(t, before.lastClockMs, m.lastClockMs, what)
			require.Equal(t, before.state(), m.state(), what)
		}
	}
}

// state is what must differ when an operation changed something.
func (m *Model) state() *Model {
	s := m.Clone()
	s.lastClockMs, s.now, s.asked, s.changed, s.marks = 0, 0, 0, false, nil
	return s
}

func TestCloneIsIndependent(t *testing.T) {
	m, untouched := New(DefaultConfig()), New(DefaultConfig())
	both := NewGen(rand.New(rand.NewSource(seed)))
	for range 1000 {
		op, nowMs, request := both.Next(m)
		m.Do(op, nowMs, request)
		untouched.Do(op, nowMs, request)
	}
	clone, other := m.Clone(), NewGen(rand.New(rand.NewSource(seed+1)))
	for range 1000 { // each goes its own way, the one without a clone along with the clone
		op, nowMs, request := other.Next(clone)
		clone.Do(op, nowMs, request)
		untouched.Do(op, nowMs, request)
		op, nowMs, request = both.Next(m)
		m.Do(op, nowMs, request)
	}
	require.True(t, assert.ObjectsAreEqual(untouched.state(), clone.state()))
	require.False(t, assert.ObjectsAreEqual(m.state(), clone.state()))
}

func TestGeneratorRepeatsItself(t *testing.T) {
	m, g, again := New(DefaultConfig()), NewGen(rand.New(rand.NewSource(seed))), NewGen(rand.New(rand.NewSource(seed)))
	for range 2000 {
		op, nowMs, request := g.Next(m)
		op2, nowMs2, request2 := again.Next(m)
		require.Equal(t, fmt.Sprint(op, nowMs, string(request)), fmt.Sprint(op2, nowMs2, string(request2)))
		m.Do(op, nowMs, request)
	}
}
