package kafka

import (
	"context"
	"slices"
	"time"
)

// work is a workload: one group of rows in the report.
type work struct {
	name    string
	measure func(context.Context, *run) error
	// limit is how long it may take before it fails; --for adds to it.
	limit time.Duration
	// extra workloads run only when they are named.
	extra bool
	// follows names a work that ends with Apache Kafka, as this one begins. Run in that order, they share its cluster.
	follows string
	// set is a name by which --only selects it together with others.
	set string
	// needsKafka rejects a run without --kafka before it starts.
	needsKafka bool
}

// Works are workloads beyond those that `cpnode bench` offers.
type Works struct{ list []work }

// CheckoutWorks belong to `go run ./bench` alone, and new works go here. cpnode does not call this, so they are not linked into it.
func CheckoutWorks() *Works {
	return &Works{append([]work{
		{name: "java", measure: javaProducer, limit: 8 * time.Minute},
		{name: "java-defaults", measure: javaDefaults, limit: 6 * time.Minute, extra: true, needsKafka: true},
		{name: "tail-fast", measure: tailFast, limit: 2 * time.Minute},
		{name: "scale-reads", measure: scaleReads, limit: 4 * time.Minute},
		{name: "scale-out", measure: scaleOut, limit: 3 * time.Minute},
		{name: "rollout", measure: rollout, limit: 3 * time.Minute},
		{name: "bill", measure: monthlyBill, limit: 15 * time.Minute},
		{name: "reclaim", measure: reclaim, limit: 4 * time.Minute},

		{name: "migrate-copy", measure: fromKafka(firstCopy), limit: 8 * time.Minute, extra: true},
		{name: "migrate-scale", measure: fromKafka(scaleCopy), limit: 4 * time.Minute, extra: true},
		{name: "migrate-lag", measure: fromKafka(copyLag), limit: 3 * time.Minute, extra: true},
		{name: "migrate-forward", measure: fromKafka(forwarding), limit: 4 * time.Minute, extra: true},
		{name: "migrate-switch", measure: fromKafka(switchPause), limit: 4 * time.Minute, extra: true},

		{name: "share-drain", measure: shareDrain, limit: 8 * time.Minute, extra: true},
		{name: "share-singles", measure: shareSingles, limit: 6 * time.Minute, extra: true, follows: "share-drain"},
		{name: "share-commit", measure: shareCommit, limit: 5 * time.Minute, extra: true, follows: "share-singles"},
		{name: "share-backlog", measure: shareBacklog, limit: 5 * time.Minute, extra: true},
		{name: "share-idle", measure: shareIdle, limit: 2 * time.Minute, extra: true},

		{name: "ceilings", measure: ceilings, limit: 5 * time.Minute, extra: true},
		{name: "commit-interval", measure: commitIntervals, limit: 12 * time.Minute, extra: true},
		{name: "large-state", measure: largeState, limit: 40 * time.Minute, extra: true},
		{name: "large-cluster", measure: largeCluster, limit: 40 * time.Minute, extra: true},
		{name: "company", measure: company, limit: 40 * time.Minute, extra: true},
		{name: "company-mirror", measure: companyMirror, limit: 25 * time.Minute, extra: true},

		{name: "scrub-read", measure: scrubRead, limit: 8 * time.Minute, extra: true, set: scrubSet},
		{name: "scrub-produce", measure: scrubProduce, limit: 15 * time.Minute, extra: true, set: scrubSet},

		{name: "mirror-live", measure: mirrorLive, limit: 14 * time.Minute, extra: true, set: mirrorSet},
		{name: "mirror-download", measure: mirrorDownload, limit: 14 * time.Minute, extra: true, set: mirrorSet},
		{name: "mirror-wide", measure: mirrorWide, limit: 14 * time.Minute, extra: true, set: mirrorSet},
		{name: "mirror-first", measure: mirrorFirst, limit: 10 * time.Minute, extra: true, set: mirrorSet},
		{name: "mirror-requests", measure: mirrorRequests, limit: 8 * time.Minute, extra: true, set: mirrorSet},

		{name: "tables-backlog", measure: tablesBacklog, limit: 15 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-json", measure: tablesJSON, limit: 8 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-logs", measure: tablesLogs, limit: 30 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-partitions", measure: tablesPartitions, limit: 30 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-widening", measure: tablesWidening, limit: time.Hour, extra: true, set: tablesSet},
		{name: "tables-upserts", measure: tablesUpserts, limit: 3 * time.Hour, extra: true, set: tablesSet},
		{name: "tables-versions", measure: tablesVersions, limit: 6 * time.Hour, extra: true, set: tablesSet},
		{name: "tables-memory", measure: tablesMemory, limit: 4 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-produce", measure: tablesProduce, limit: 4 * time.Minute, extra: true, set: tablesSet},
		{name: "tables-files", measure: tablesFiles, limit: 3 * time.Minute, extra: true, set: tablesSet},
	}, slices.Concat(panelWorks(), matrixWorks(), failoverWorks())...)}
}

// releasedWorks are those of `cpnode bench`, in the order of the table.
var releasedWorks = []work{
	{name: "tail", measure: tail, limit: 2 * time.Minute},
	{name: "tail-wide", measure: tailWide, limit: 3 * time.Minute},
	{name: "tail-wide-sticky", measure: tailWideSticky, limit: 3 * time.Minute},
	{name: "replay", measure: replayUnmerged, limit: 2 * time.Minute},
	{name: "replay-merged", measure: replayMerged, limit: 4 * time.Minute},
	{name: "replay-one", measure: replayOnePartition, limit: 6 * time.Minute},
	{name: "tail-beside-replay", measure: tailBesideReplay, limit: 3 * time.Minute},
	{name: "idle-consumers", measure: idleConsumers, limit: 2 * time.Minute},
	{name: "wide-consumer", measure: wideConsumer, limit: 2 * time.Minute},
	{name: "time-lookup", measure: timeLookup, limit: 2 * time.Minute},
	{name: "merging", measure: merging, limit: 5 * time.Minute},
	{name: "untuned", measure: untuned, limit: 10 * time.Minute},
	{name: "low-latency", measure: lowLatency, limit: 6 * time.Minute, follows: "untuned"},
	{name: "small-beside-bulk", measure: smallBesideBulk, limit: 3 * time.Minute},
	{name: "brokers", measure: brokersWithoutDisks, limit: 10 * time.Minute},
	{name: "cost", measure: requestCost, limit: 6 * time.Minute},
	{name: "headline", measure: headline, limit: 4 * time.Minute},

	{name: "small", measure: smallWrites, limit: 6 * time.Minute, extra: true},
	{name: "small-beside-large", measure: smallBesideLarge, limit: 6 * time.Minute, extra: true},
	{name: "small-cpu", measure: smallCPU, limit: 4 * time.Minute, extra: true},
	{name: "traffic", measure: traffic, limit: 15 * time.Minute, extra: true},
	{name: "ramp", measure: ramp, limit: 8 * time.Minute, extra: true},
	{name: "outage", measure: outage, limit: 15 * time.Minute, extra: true},
	{name: "archive-rate", measure: archiveRate, limit: 6 * time.Minute, extra: true},
	{name: "archive-base", measure: archiveBase, limit: 30 * time.Minute, extra: true},
	{name: "archive-restore", measure: archiveRestore, limit: 10 * time.Minute, extra: true},
	{name: "transactions", measure: transactions, limit: 10 * time.Minute, extra: true},
	{name: "transaction-reads", measure: abortedReads, limit: 3 * time.Minute, extra: true},
	{name: "transaction-rows", measure: transactionRows, limit: 4 * time.Minute, extra: true},
	{name: "compaction", measure: compaction, limit: 8 * time.Minute, extra: true},
	{name: "compaction-large", measure: compactionLarge, limit: time.Hour, extra: true},
	{name: "compaction-keys", measure: compactionKeys, limit: 30 * time.Minute, extra: true},
	{name: "compaction-produce", measure: compactedProduce, limit: 6 * time.Minute, extra: true},
	{name: "compaction-latency", measure: smallBesideCompaction, limit: 8 * time.Minute, extra: true},
	{name: "groups", measure: consumerGroups, limit: 20 * time.Minute, extra: true},
	{name: "group-commits", measure: groupCommits, limit: 5 * time.Minute, extra: true},
	{name: "idle-connections", measure: idleConnections, limit: 4 * time.Minute, extra: true},
	{name: "metadata", measure: metadata, limit: 3 * time.Minute, extra: true},
}
