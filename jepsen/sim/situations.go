package sim

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
)

// The situations that the simulator brings about itself.
const (
	drilled         = "a state of the window is restored in a drill"
	restored        = "all disks are lost, and the cluster is restored"
	restoredEarlier = "an earlier entry is restored"
	failedOver      = "the cluster fails over to the mirror's copy"
	rolledBack      = "all disks are rolled back, and the cluster is read-only"
	mirrorKilled    = "the mirror is killed"
	copySwept       = "deleted records leave the mirror's copy"
	repaired        = "damage is repaired from the mirror's copy"
	givenUp         = "the records of a lost object are given up"
	strandedNamed   = "the status names objects that lie only in a replica"
	readsForwarded  = "the bucket forwards reads to a replica"
	fencedFalsely   = "a running broker notices that it is fenced"
)

// The situation of backups.
const deletedDuringHold = "an object that is newer than a backup is deleted during the backup's hold"

// The situations of corruption and repair.
const (
	repairedByLeader     = "the leader repairs an object while the scrub is on"
	repairedOnRead       = "the leader repairs an object while the scrub is off"
	repairedByNextLeader = "the leader changes before an object is repaired"
	repairOvertaken      = "an object is deleted during its repair"
	inaccessibleListed   = "an inaccessible object is listed, and not overwritten"
	storeFaultIgnored    = "a fault of the whole store marks no object"
	unreadableGivenUp    = "the records of an unreadable object are given up"
)

// The situations of publishing to AWS Glue.
const (
	renamedInGlue     = "a table that is published to Glue is renamed"
	erasureAwaitsGlue = "an erasure waits for an outage of Glue"
	drilledBesideGlue = "a read-only node runs with the cluster's Glue settings"
	glueTakenOver     = "a restored cluster takes over a Glue table"
)

// The situations of shutdowns.
const (
	leadershipHandedOver = "the leader transfers its leadership at a shutdown"
	stoppedWithoutBucket = "a broker shuts down while it cannot reach the bucket"
	stoppedWithoutPlane  = "a broker shuts down while it cannot reach the control plane"
)

// The situations in which move-batches rejects a row of an object that is being given up.
const (
	moveRejected     = "the move of a lost row is made to fail"
	moveBehindInline = "a lost row cannot move behind an inline row"
	moveOvertaken    = "the move of a lost row is overtaken by a merge or a deletion"
)

func repairedSymptom(s simbucket.Symptom) string {
	return "the leader repairs an object whose download is " + string(s)
}

// countedSituations are reached when a counter of any process is above 0.
var countedSituations = map[string]string{
	"cpnode_kafka_inline_bytes_total":          "records go through the Raft log",
	"cpnode_kafka_inline_refused_total":        "the state has no room for inline records",
	"cpnode_kafka_held_back_bytes_total":       "a producer is held back by uploads",
	"cpnode_kafka_batches_not_committed_total": "a batch is not committed",
	"cpnode_kafka_object_puts_hedged_total":    "a slow PUT gets a twin",
	"cpnode_kafka_object_gets_hedged_total":    "a slow GET gets a twin",
	"cpnode_kafka_object_gets_failed_total":    "a GET for a fetch fails",
	"cpnode_kafka_cache_misses_total":          "a fetch misses the cache",
	"cpnode_kafka_redirects_total":             "a client is redirected",
	"cpnode_kafka_forwarded_requests_total":    "a request is forwarded to its coordinator",
	"cpnode_kafka_group_handovers_total":       "a group is handed over",
	"cpnode_gatherer_objects_total":            "inline records are gathered",
	"cpnode_gatherer_batches_refused_total":    "gathering is overtaken",
	"cpnode_merger_objects_total":              "batches are merged",
	"cpnode_merger_batches_refused_total":      "a merge is overtaken",
	"cpnode_merger_batches_moved_total":        "batches are moved out of an object with dead bytes",
	"cpnode_compactor_spilled_bytes_total":     "the keys of a compaction pass spill",
	"cpnode_compactor_batches_refused_total":   "a compaction pass is overtaken",
	"cpnode_schema_registry_conflicts_total":   "two registrations race",
	"cpnode_table_failures_total":              "a table's round fails",
	"cpnode_leader_yields_total":               "an unfit leader hands over",
	"cpnode_broker_crashes_total":              "a broker is fenced on evidence of a crash",
	"cpnode_archive_errors_total":              "the archive fails",
	"cpnode_mirror_failures_total":             "a step of the mirror fails",
	"cpnode_mirror_rebuilt_bytes_total":        "the mirror rebuilds a merged object",
	"cpnode_mirror_rebuild_failures_total":     "the mirror downloads a merged object that it cannot rebuild",
}

// Situations returns the names of all that the seeds of whole clusters are meant to reach.
func Situations() []string {
	all := []string{
		drilled, restored, restoredEarlier, failedOver, mirrorKilled, copySwept, repaired, givenUp, strandedNamed, readsForwarded,
		repairedByLeader, repairedOnRead, repairedByNextLeader, repairOvertaken, inaccessibleListed, storeFaultIgnored, unreadableGivenUp,
		leadershipHandedOver, stoppedWithoutBucket, stoppedWithoutPlane,
		renamedInGlue, erasureAwaitsGlue, drilledBesideGlue, glueTakenOver,
		moveRejected, moveBehindInline, moveOvertaken, fencedFalsely, deletedDuringHold, rolledBack, killedInWidening, restoredInWidening,
	}
	for _, symptom := range symptomsOfCorruption {
		all = append(all, repairedSymptom(symptom))
	}
	for _, s := range mix.Situations() {
		all = append(all, string(s))
	}
	for _, name := range countedSituations {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

func (c *cluster) reach(situation string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.result.Situations[situation] = 1
}

// countMetrics notes the situations that the counters of a process show at its end.
func (c *cluster) countMetrics(metrics prometheus.Gatherer) {
	if metrics == nil {
		return
	}
	families, _ := metrics.Gather() // the gauges of a closed node may fail, and its counters do not
	for _, family := range families {
		situation, isCounted := countedSituations[family.GetName()]
		for _, metric := range family.GetMetric() {
			if isCounted && metric.GetCounter().GetValue() > 0 {
				c.reach(situation)
			}
		}
	}
}
