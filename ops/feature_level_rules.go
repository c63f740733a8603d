package ops

import "github.com/cpnode/cpnode/store"

// rules is the feature level of a state, with a predicate for each rule that the lower levels do not have.
//
// A log entry must have the effect that it had on the release that logged it, or a node that replays the entry diverges. The
// predicates therefore stay as long as such logs can be stored, although no cluster is served at those levels. A predicate's level
// never changes. store/feature_level.go has the conditions for the formats of rows.
type rules uint64

func rulesOf(tx *store.ReadTx) rules { return rules(tx.Meta().FeatureLevel) }

// checksTiers reports whether the brokers' reports about tiered storage are checked: see tiers.go.
func (r rules) checksTiers() bool { return r >= 3 }

// skipsFutureReplays reports whether the expiry of stored commit responses skips the responses that a clock ahead has stamped.
func (r rules) skipsFutureReplays() bool { return r >= 3 }

// keepsMergedBatchesWhole reports whether retention by size keeps a merged batch until all of its records are beyond the limit.
func (r rules) keepsMergedBatchesWhole() bool { return r >= 6 }

// protectsClassicPrefixes reports whether retention skips a switched log that still has its classic prefix.
func (r rules) protectsClassicPrefixes() bool { return r >= 7 }

// repeatsAppendTimes reports whether a duplicate of a batch without a timestamp gets the log append time of the original.
func (r rules) repeatsAppendTimes() bool { return r >= 7 }

// hashesLargeCommitsQuickly reports whether the digest of a large inline commit is XXH3 instead of SHA-256.
func (r rules) hashesLargeCommitsQuickly() bool { return r >= 7 }

// compacts reports whether a topic can be marked for compaction.
func (r rules) compacts() bool { return r >= 7 }

// boundsLag reports whether merged batches and committed offsets keep the times that bound a group's lag.
func (r rules) boundsLag() bool { return r >= 7 }

// hasRetentionDefaults reports whether a new topic gets the retention of Settings.NewTopics.
func (r rules) hasRetentionDefaults() bool { return r >= 7 }

// remembersInheritedConfigs reports whether a new topic remembers which of its configs are defaults.
func (r rules) remembersInheritedConfigs() bool { return r >= 8 }

// mergesByRanges reports whether brokers divide merging by ranges, and by the lifetimes of partitions.
func (r rules) mergesByRanges() bool { return r >= 8 }

// tracksLiveBytes reports whether the state knows the live bytes of each object.
func (r rules) tracksLiveBytes() bool { return r >= 8 }

// migratesGroupsByPartition reports whether a committed offset records its relation to the source of a migration.
func (r rules) migratesGroupsByPartition() bool { return r >= 9 }

// hasExclusiveNames reports whether the state remembers the names of deleted users, which OAuth tokens may not take.
func (r rules) hasExclusiveNames() bool { return r >= 9 }

// sharesNames reports whether an OAuth token may have the name of a stored user by default, which an upgrade preserves. Level 1 is
// also the level of a new cluster before its first entry.
func (r rules) sharesNames() bool { return r > 1 && !r.hasExclusiveNames() }

// hasOffsetsFeed reports whether a new __consumer_offsets is the offsets feed, and the names of Kafka's other internal topics are
// reserved.
func (r rules) hasOffsetsFeed() bool { return r >= 11 }

// hasConfigDefaults reports whether a new topic gets TopicDefaults.Configs.
func (r rules) hasConfigDefaults() bool { return r >= 12 }

// keepsTablePendingTimes reports whether a merge keeps the append time of the first record that a table has not converted.
func (r rules) keepsTablePendingTimes() bool { return r >= 12 }

// explainsTableGaps reports whether describe-table returns the times from which an upsert table concludes that records are missing.
func (r rules) explainsTableGaps() bool { return r >= 12 }

// discountsOffsetGaps reports whether the offset gaps of restores are excluded from the offsets that a table has missed, and whether
// describe-topic and describe-table return the sizes of such gaps.
func (r rules) discountsOffsetGaps() bool { return r >= 13 }

// offsetGapsOf returns the leader epochs from which the counts of a log's offsets exclude gaps, or nil below discountsOffsetGaps.
func offsetGapsOf(tx *store.ReadTx, l *store.Log) store.LeaderEpochs {
	if !rulesOf(tx).discountsOffsetGaps() {
		return nil
	}
	return l.LeaderEpochs()
}

// retiresFencedEpochs reports whether the broker of a node gets a new epoch when it is fenced.
func (r rules) retiresFencedEpochs() bool { return r >= FastFencingLevel }

// waitsForTablesWithoutLimit reports whether retention and compaction wait for an active table for longer than a day.
func (r rules) waitsForTablesWithoutLimit() bool { return r >= 13 }

// hasLevel13Tables reports whether brokers may write table files that release 0.8.0 cannot continue, such as a running widening.
func (r rules) hasLevel13Tables() bool { return r >= 13 }

// finishesTables reports whether a table gets the last records of a deleted topic from the trash: see tables_trash.go.
func (r rules) finishesTables() bool { return r >= 13 }

// supersedesTables reports whether a later topic with the same name supersedes a table: see tables_names.go.
func (r rules) supersedesTables() bool { return r >= 13 }

// remembersErasures reports whether a topic remembers the erasures of its tables: see tables_erase_remember.go.
func (r rules) remembersErasures() bool { return r >= 13 }

// recordsTableLevels reports whether a new table records the cluster's feature level, by which brokers choose the table's rules.
func (r rules) recordsTableLevels() bool { return r >= 13 }

// narrowsHolds reports whether a hold can be limited to the files of its backup.
func (r rules) narrowsHolds() bool { return r >= store.NarrowHoldLevel }

// recordsForks reports whether update-archive can make a cluster read-only whose log does not continue its archive.
func (r rules) recordsForks() bool { return r >= ForkLevel }
