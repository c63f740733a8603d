package raftnode

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// stateCollector exports the totals of the state and the sizes of the node's files, which it reads at each scrape. The
// totals are kept in one row, but the logs in the trash have to be counted.
type stateCollector struct{ node *Node }

var (
	descTopics = stateDesc("cpnode_topics", "Live topics.")
	descLogs   = stateDesc("cpnode_logs",
		"Logs (partitions), by state: live, trash (can be restored) or deleted (awaiting purge).", "state")
	descBatches   = stateDesc("cpnode_batches", "Retained batches.")
	descFiles     = stateDesc("cpnode_files", "Files, by state.", "state")
	descInline    = stateDesc("cpnode_inline_bytes", "Inline records held in the state until they are flushed to object storage.")
	descInlineMax = stateDesc("cpnode_inline_max_bytes",
		"Limit on inline records (inline.max.bytes), above which writes need the object store.")
	descInlineAge = stateDesc("cpnode_inline_oldest_age_seconds", "Age of the oldest inline record; 0 if there is none.")
	descReplays   = stateDesc("cpnode_commit_replays", "Cached commit responses, kept for retries.")
	descProducers = stateDesc("cpnode_producer_states", "States of idempotent producers.")
	descFences    = stateDesc("cpnode_object_fences", "Fenced object keys.")
	descBrokers   = stateDesc("cpnode_brokers", "Registered brokers.")
	descGroups    = stateDesc("cpnode_consumer_groups", "Consumer groups, including empty ones.")
	descOffsets   = stateDesc("cpnode_consumer_group_offsets",
		"Partitions with a committed offset, summed over all consumer groups.")
	descTransactionalIDs  = stateDesc("cpnode_transactional_ids", "Transactional ids, including idle ones.")
	descOpenTransactions  = stateDesc("cpnode_transactions_open", "Open transactions.")
	descEndedTransactions = stateDesc("cpnode_transactions_ended_total",
		"Transactions that have ended, by result: committed, aborted or timed_out.", "result")
	descTransactionAge = stateDesc("cpnode_transaction_oldest_age_seconds",
		"Age of the oldest open transaction, which blocks read_committed consumers; 0 if there is none.")
	descSwitch = stateDesc("cpnode_switch_partitions", "Registered partitions, by the location of their classic records: "+
		"the state reported by describe-partitions.", "state")
	descNoLeader  = stateDesc("cpnode_switch_partitions_without_leader", "Registered partitions that have no leader.")
	descFileBytes = stateDesc("cpnode_store_file_bytes", "Size of the node's data, by file: state; raft_log (votes, and "+
		"entries if raft.log.store is boltdb); raft_wal (entry segments).", "file")
	descObjectBytes = stateDesc("cpnode_object_bytes", "Size of the objects with records, by state: live; dead (unreferenced bytes in "+
		"objects that have live batches); deleting (objects without live batches).", "state")
	descUnindexed = stateDesc("cpnode_files_unindexed",
		"Objects of an early release that cpnode_object_bytes does not include yet.")
	descDeadAge = stateDesc("cpnode_object_dead_oldest_age_seconds",
		"The longest time that any object with live batches has contained dead bytes; 0 if there is no such object.")
	descFreeBytes = stateDesc("cpnode_store_free_bytes", "Size of the free pages available for reuse, by file.", "file")
)

func stateDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Describe implements prometheus.Collector.
func (stateCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descTopics, descLogs, descBatches, descFiles, descInline, descInlineMax, descInlineAge,
		descReplays, descProducers, descFences, descBrokers, descGroups,
		descOffsets, descSwitch, descNoLeader, descFileBytes, descFreeBytes,
		descTransactionalIDs, descOpenTransactions, descEndedTransactions,
		descTransactionAge, descObjectBytes, descUnindexed, descDeadAge} {
		to <- d
	}
}

// Collect implements prometheus.Collector. It omits the metrics that it cannot read.
func (c stateCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, v int64, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(v), labels...)
	}
	var t store.Totals
	var trash int64
	var oldest store.File
	var transactions []prometheus.Metric
	var objects store.ObjectBytes
	var deadSince int64
	err := c.node.store.View(func(tx *store.ReadTx) (err error) {
		t = tx.Meta().Totals
		if oldest, err = tx.OldestInline(); err != nil {
			return err
		}
		if transactions, err = c.transactions(tx); err != nil {
			return err
		}
		if objects, err = tx.ObjectBytes(); err != nil {
			return err
		}
		if deadSince, err = tx.OldestDead(); err != nil {
			return err
		}
		trash, err = tx.LogsInTrash()
		return err
	})
	if err == nil {
		for _, m := range transactions {
			to <- m
		}
		gauge(descTopics, t.Topics)
		gauge(descLogs, t.LiveLogs, "live")
		gauge(descLogs, trash, "trash")
		gauge(descLogs, t.DeletedLogs-trash, "deleted")
		gauge(descBatches, t.Batches)
		gauge(descFiles, t.FilesUploaded, "uploaded")
		gauge(descFiles, t.FilesDeleting, "deleting")
		gauge(descFiles, t.FilesInline, "inline")
		gauge(descFiles, t.FilesGathered, "gathered")
		gauge(descObjectBytes, objects.Live, "live")
		gauge(descObjectBytes, objects.Dead, "dead")
		gauge(descObjectBytes, objects.Deleting, "deleting")
		gauge(descUnindexed, objects.Unindexed)
		gauge(descDeadAge, c.secondsSince(deadSince))
		gauge(descInline, t.InlineBytes)
		gauge(descInlineMax, c.node.config.Settings.InlineBytes)
		gauge(descInlineAge, c.secondsSince(oldest.CommittedAt))
		gauge(descReplays, t.Replays)
		gauge(descProducers, t.ProducerStates)
		gauge(descFences, t.Fences)
		gauge(descBrokers, t.Brokers)
		gauge(descGroups, t.Groups)
		gauge(descOffsets, t.GroupOffsets)
		gauge(descNoLeader, t.Leaderless)
		for stage, partitions := range t.ByStage {
			gauge(descSwitch, partitions, string(ops.PartitionStates[stage]))
		}
	}
	if s, err := c.node.store.Stats(); err == nil {
		gauge(descFileBytes, s.FileBytes, "state")
		gauge(descFreeBytes, s.FreePages*s.PageBytes, "state")
	}
	if s, err := c.node.log.Size(); err == nil && c.node.log.Kind() != "" { // a LogDisk has no files
		gauge(descFileBytes, s.File, "raft_log")
		gauge(descFreeBytes, s.Free, "raft_log")
		if c.node.log.Kind() == LogStoreWAL {
			gauge(descFileBytes, s.Segments, "raft_wal")
		}
	}
}

// transactions returns the metrics about Kafka transactions.
func (c stateCollector) transactions(tx *store.ReadTx) ([]prometheus.Metric, error) {
	meta := tx.Meta()
	age := int64(0)
	// The callback stops at the first open transaction, which is the oldest.
	err := tx.OpenTransactions(func(_ string, t *store.Transaction) bool {
		age = max(0, c.node.config.Now().UnixMilli()-t.StartedAt) / 1000
		return false
	})
	gauge := func(desc *prometheus.Desc, v int64) prometheus.Metric {
		return prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(v))
	}
	ended := func(result string, v int64) prometheus.Metric {
		return prometheus.MustNewConstMetric(descEndedTransactions, prometheus.CounterValue, float64(v), result)
	}
	return []prometheus.Metric{
		gauge(descTransactionalIDs, meta.Totals.Transactions),
		gauge(descOpenTransactions, meta.Totals.OpenTransactions), gauge(descTransactionAge, age),
		ended("committed", meta.Ended.Committed), ended("aborted", meta.Ended.Aborted), ended("timed_out", meta.Ended.TimedOut),
	}, err
}

// secondsSince returns the age of a time in Unix milliseconds, or 0 if ms is 0.
func (c stateCollector) secondsSince(ms int64) int64 {
	if ms == 0 {
		return 0
	}
	return max(0, c.node.config.Now().UnixMilli()-ms) / 1000
}
