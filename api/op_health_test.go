package api

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
)

// problemCase is a status with one problem, and parts of the title and the remedy that it must get.
type problemCase struct {
	status        ClusterStatusResponse
	title, remedy string
}

func withMember(m MemberStatus) ClusterStatusResponse {
	m.NodeID = "a"
	return ClusterStatusResponse{Complete: true, Members: []MemberStatus{m}}
}

// problemCases has a case for each code. The codes are literals, so that renaming a code fails the test.
func problemCases() map[problem.Code]problemCase {
	cases := map[problem.Code]problemCase{}
	add := func(code problem.Code, status ClusterStatusResponse, title, remedy string) {
		status.Complete = code != "no_leader"
		cases[code] = problemCase{status, title, remedy}
	}
	member := func(code problem.Code, title, remedy string) {
		m := MemberStatus{Reachable: code != "node_unreachable", Problem: "any text", ProblemCode: string(code)}
		add(code, withMember(m), "node a "+title, remedy)
	}
	broker := func(code problem.Code, cause, title, remedy string) {
		add(code, ClusterStatusResponse{BrokerProblems: []BrokerProblem{{Name: "x", Cause: cause}}}, "broker x "+title, remedy)
	}
	archive := func(code problem.Code, a ArchiveStatus, title, remedy string) {
		add(code, ClusterStatusResponse{Archive: a}, title, remedy)
	}

	member("node_unreachable", "is unreachable", "cluster remove a")
	member("raft_port_unreachable", "cannot be reached at its raft port", "proxy")
	member("leader_unreachable", "cannot connect to the leader", "firewall")
	member("node_lagging", "is lagging", "Do not stop another node")
	member("catching_up", "is catching up", "No action")
	member("catch_up_repeated", "needs the state again", "transfer failed")
	member("catch_up_too_slow", "cannot catch up", "inline.budget.bytes")
	member("catch_up_no_space", "cannot catch up", "the leader's disk")
	member("disk_hung", "has a hung disk", "disk")
	member("disk_slow", "has a slow disk", "leader.slow.disk.ms")
	member("disk_low", "is low on disk space", "state.max.bytes")
	member("disk_full", "has a full disk", "add space")
	member("state_corrupt", "has no usable state", "from another node")
	member("not_joined", "is not part of a cluster yet", "cluster join")
	member("prefix_owned", "is empty", "restore --from-bucket")
	member("waiting_for_store", "is waiting for its object store", "store check")
	member("wrong_store", "does not use the cluster's object store", "object.store.*")
	member("level_too_low", "does not serve the cluster's feature level", "cluster upgrade")
	member("node_removing", "is being removed", "cluster remove")
	member("node_removed", "was removed", "empty data directory")
	member("node_problem", "has a problem", "log")

	broker("object_store", CauseObjectStore, "cannot use the object store", "store check")
	broker("object_store_slow", CauseObjectStoreSlow, "finds the object store slow", "load on the store")
	broker("object_store_throttled", CauseObjectStoreThrottled, "is throttled", "request limits")
	broker("object_store_silent", CauseObjectStoreSilent, "has had unresponsive connections", "NAT gateway")
	broker("stale_state", CauseStaleState, "has a stale state", "disk")
	broker("address", CauseAddress, "is not reached", "advertised.listeners")
	broker("peer", CausePeer, "cannot forward", "broker.peer.addr")
	broker("leader_path", CauseLeaderPath, "cannot reach the leader", "network path")
	broker("unreadable", CauseUnreadable, "cannot read some records", "keys of the objects")
	broker("oauth_settings", causeOAuthSettings, "has other OAuth settings", "same settings")
	broker("table_store", CauseTableStore, "has another store for tables", "table.store.url")
	broker("glue_settings", causeGlueSettings, "has other Glue settings", "table.glue.*")
	broker("audit_log", causeAuditLog, "has dropped audit events", "`dropped`")
	broker("no_audit_log", causeNoAuditLog, "has no audit log", "audit.log.file")
	broker("certificate", causeCertificate, "has rejected its new TLS files", "before the process restarts")
	broker("broker_problem", "a cause of a later release", "has a problem", "log")

	archive("cluster_ended", ArchiveStatus{State: "ended", Owner: "o"}, "has ended", "Stop the nodes")
	archive("cluster_read_only", ArchiveStatus{State: "read-only", Owner: "o"}, "read-only", "restore --from-bucket")
	archive("cluster_rolled_back", ArchiveStatus{State: "read-only", Forked: true}, "missing archived writes", "restore --from-bucket")
	archive("cluster_forked", ArchiveStatus{State: "none", Forked: true}, "no objects are deleted", "stop the other copy")
	archive("foreign_store", ArchiveStatus{State: "owner", Owner: "o"}, "another cluster's object store", "prefix")
	archive("store_full", ArchiveStatus{State: "owner", StoreFull: true}, "is full", "archive abandon")
	archive("store_full_no_archive", ArchiveStatus{State: "abandoned", StoreFull: true}, "is full", "archive claim")
	archive("archive_lagging", ArchiveStatus{State: "owner", LagMs: 60_000}, "not up to date", "leader's log")
	archive("earlier_objects_kept", ArchiveStatus{KeepsEarlierObjects: true}, "earlier cluster", "archive claim")

	type status = ClusterStatusResponse
	older := []OlderBroker{{}}
	add("no_leader", status{}, "no leader", "cpnode recover")
	add("object_store_outage", withMember(MemberStatus{Reachable: true, StoreProblem: "denied"}), "the bucket is unavailable", "store check")
	add("merge_lagging", status{MergeLagMs: 400_000}, "merging", "merge.max.bytes.per.second")
	add("retention_paused", status{DeletionWaitsFor: "a clock", DeletionWaitsMs: 5000}, "starts in 5s", "clocks")
	add("broker_timed_out", status{TimedOutBrokers: []TimedOutBroker{{Name: "x"}}}, "broker x has timed out", "/readyz")
	add("older_brokers", status{OlderBrokers: older}, "older release", "cluster upgrade")
	add("brokers_below_level", status{OlderBrokers: older, FeatureLevel: ops.FeatureLevel}, "older release", "reject them")
	add("objects_lost", status{Objects: ObjectsStatus{Lost: []Damage{{}}}}, "1 object cannot be read", "files give-up")
	add("objects_repaired", status{Objects: ObjectsStatus{Repairs: []ObjectRepair{{}}}}, "were repaired", "lifecycle rules")
	add("repair_copy_unusable", status{Objects: ObjectsStatus{CopyProblem: "denied"}}, "cannot be used", "repair.copy.url")
	add("objects_in_other_store", status{StrandedObjects: []StrandedObjects{{Name: "x"}}}, "recent uploads are missing", "--from URL")
	add("scrub_lagging", status{Scrub: ScrubStatus{IsBehind: true}}, "scrub", "scrub.period.ms")
	return cases
}

func TestEveryProblemHasATitleARemedyAndAnEntryInTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../docs/guide/troubleshooting.md")
	require.NoError(t, err)
	_, index, _ := strings.Cut(string(guide), "\n## Problem codes\n")
	cases := problemCases()
	require.Equal(t, problem.Codes(), slices.Sorted(maps.Keys(cases)))
	for code, c := range cases {
		found := c.status.Findings()
		require.Len(t, found, 1, code)
		require.EqualValues(t, code, found[0].Code)
		require.Contains(t, []Severity{Healthy, Degraded, Down}, found[0].Severity, code)
		require.Contains(t, found[0].Title, c.title, code)
		require.Contains(t, found[0].Cure, c.remedy, code)
		require.True(t, strings.Contains(index, "`"+string(code)+"`"), "the troubleshooting guide does not list %s", code)
	}
}

func TestTheCodeOfAMemberOverridesItsMessage(t *testing.T) {
	for code, want := range map[string]string{"disk_full": "disk_full", "a_code_of_a_later_release": "node_problem"} {
		status := withMember(MemberStatus{Reachable: true, Problem: "this node was removed", ProblemCode: code})
		require.Equal(t, want, status.Findings()[0].Code)
	}
}

func TestANodeWithAnotherStoreIsNotReportedAsAFailingStore(t *testing.T) {
	status := withMember(MemberStatus{Reachable: true, StoreProblem: "any text", ProblemCode: "wrong_store"})
	status.Members = append(status.Members, MemberStatus{NodeID: "b", Reachable: true})
	require.Len(t, status.Findings(), 1)
	require.Equal(t, "wrong_store", status.Findings()[0].Code)
}

func TestAnOutageOfTheBucketIsOneFindingThatNamesTheBucket(t *testing.T) {
	status := ClusterStatusResponse{Complete: true, StoreURL: "s3://records/prod/"}
	for _, id := range []string{"a", "b", "c"} {
		status.Members = append(status.Members, MemberStatus{NodeID: id, Reachable: true, StoreProblem: "PUT fails"})
		status.BrokerProblems = append(status.BrokerProblems,
			BrokerProblem{Name: id, IsNode: true, Cause: CauseObjectStoreSlow},
			BrokerProblem{Name: "stateless-" + id, Cause: CauseObjectStore})
	}
	found := status.Findings()
	require.Len(t, found, 1)
	require.Equal(t, "the bucket s3://records/prod is unavailable", found[0].Title)
}
