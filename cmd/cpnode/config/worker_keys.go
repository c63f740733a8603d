package config

import (
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/objectstore"
)

const maxOffsetsRetentionMinutes = 10 * year / 60_000

var workerKeys = []Key{
	{"topic.purger.interval.ms", false, func(c *Config) value { return millis(&c.TopicPurger.Interval, 1, year) },
		"How often the leader purges deleted topics. After a cycle that reached its limit, the leader waits a tenth of this interval."},
	{"topic.purger.max.batches.per.cycle", false, func(c *Config) value { return count(&c.TopicPurger.MaxBatchesPerCycle, 0, unbounded) },
		"Maximum batches purged per cycle; 0 means no limit."},
	{"file.cleaner.interval.ms", false, func(c *Config) value { return millis(&c.FileCleaner.Interval, 1, year) },
		"How often the leader deletes objects that no longer contain live batches, if an object store is configured. After " +
			"a cycle that reached its limit, the leader waits a tenth of this interval."},
	{"file.cleaner.retention.period.ms", false, gracePeriod,
		"Grace period between the removal of an object's last batch and the deletion of the object. Consumers may still be " +
			"reading the object, and a backup without a hold stays complete for this long. With an archive, this period is also the " +
			"window for point-in-time restore. While the cluster has no archive, the default is one minute."},
	{"file.cleaner.max.files.per.cycle", false, func(c *Config) value { return count(&c.FileCleaner.MaxFilesPerCycle, 0, unbounded) },
		"Maximum objects deleted per cycle; 0 means no limit."},
	{"archive.enable", false, func(c *Config) value { return boolean(&c.Archive.Enable) },
		"Archive the state in the object store, so that the cluster can be restored from the " +
			"object store alone. Requires a store other than memory."},
	{"archive.interval.ms", false, func(c *Config) value { return millis(&c.Archive.Interval, 10, day) },
		"Maximum time from a change to its upload to the archive: the recovery point objective (RPO). Each upload is a billed request."},
	{"restore.cluster.id", false, func(c *Config) value { return clusterID(&c.RestoreClusterID) },
		"ID of a lost cluster to restore automatically from the archive. The restore runs only if that cluster owns the prefix " +
			"and is no longer running, and all peers have empty data directories. If exactly one node still has its state, that " +
			"node recovers the cluster at startup. Once a node has found the value stale, for example because that cluster was " +
			"still running, the node ignores the value until it has been started without the key."},
	{"orphan.scanner.interval.ms", false, func(c *Config) value { return millis(&c.OrphanScanner.Interval, 0, year) },
		"How often the leader scans for orphaned objects and deletes the orphans that belong to this cluster. Before the first " +
			"cycle, and after a cycle that reached its limit, the leader waits a tenth of this interval. 0 disables the scan."},
	{"orphan.scanner.max.objects.per.cycle", false,
		func(c *Config) value { return count(&c.OrphanScanner.MaxObjectsPerCycle, 0, unbounded) },
		"Maximum objects examined per cycle; 0 means no limit."},
	{"scrub.period.ms", false, func(c *Config) value { return millis(&c.ScrubPeriod, 0, year) },
		"Period within which the leader reads every object and table file to detect corruption (a scrub); 0 disables " +
			"scrubbing. Each object or file costs a GET request, which cpnode cost includes."},
	{"repair.copy.url", false, func(c *Config) value { return text(&c.RepairCopyURL, "URL") },
		"Location of a mirror's copy, in the format of object.store.url, from which the leader automatically repairs missing and " +
			"corrupt objects. The leader sends only GET and LIST requests to the copy. Use the same value on all nodes."},
	{"repair.copy.config", false, func(c *Config) value { return path(&c.RepairCopyFile) },
		"Configuration file with the object.store.* keys of the copy used for repair, if the copy needs its own " +
			"credentials, region or endpoint. The file may also set the URL."},
	{"merge.interval.ms", false, func(c *Config) value { return millis(&c.Merge.Interval, 1, year) },
		"How often brokers look for small batches from Kafka clients to merge; sooner while there is a backlog. Use the same " +
			"value on all nodes."},
	{"merge.min.age.ms", false, func(c *Config) value { return millis(&c.Merge.MinAge, 0, year) },
		"Minimum age of batches before their first merge."},
	{"merge.max.bytes.per.second", false, func(c *Config) value { return bytes(&c.Merge.MaxBytesPerSecond, 0, 1024*gib) },
		"Cluster-wide limit on merge throughput; 0 means no limit. If the limit is below the produce rate, the state grows without bound."},
	{"merge.max.object.bytes", false, func(c *Config) value { return bytes(&c.Merge.MaxObjectBytes, 1024, gib) },
		"Maximum size of an object of merged batches, at least 4 MiB. Objects never exceed 128 MiB."},
	{"reclaim.max.dead.age.ms", false, func(c *Config) value { return millis(&c.Merge.MaxDeadAge, -1, year) },
		"Maximum time that deleted records stay in the bucket, the archive, the raft log and the state file. -1 means 30 days, " +
			"which a longer restore window or backup hold extends; 0 means no limit. Any other value must be at least four times the " +
			"sum of the deletion grace period, file.cleaner.interval.ms and merge.interval.ms. Use the same value on all nodes and " +
			"brokers."},
	{"compaction.enable", false, func(c *Config) value { return boolean(&c.Node.Settings.Compaction) },
		"Whether topics with cleanup.policy=compact are compacted. If this key is false on the leader, no " +
			"topic is marked for compaction and no compaction pass starts."},
	{"compaction.interval.ms", false, func(c *Config) value { return millis(&c.Compact.Interval, 1, day) },
		"How often an idle broker looks for partitions whose compaction is due."},
	{"compaction.max.wait.ms", false, func(c *Config) value { return millis(&c.Compact.MaxWait, 0, year) },
		"Upper limit for a topic's segment.ms, which is how long records wait for compaction. Use the same value on all nodes."},
	{"compaction.memory.bytes", false, func(c *Config) value {
		return bytes(&c.Compact.MemoryBytes, merge.MinCompactMemory, merge.MaxCompactMemory)
	}, "Size of a broker's key map during a compaction pass, at 27 bytes per key. Keys that do not fit go to temporary objects."},
	{"compaction.max.bytes.per.second", false, func(c *Config) value { return bytes(&c.Compact.MaxBytesPerSecond, 0, 1024*gib) },
		"Limit on the bytes that compaction reads and writes on each broker; 0 means no limit."},
	{"inline.max.bytes", false, func(c *Config) value { return bytes(&c.InlineBytes, 0, 16*gib) },
		"Cluster-wide limit on inline records held in the state until they are flushed to object storage; beyond " +
			"this limit, writes go to the object store. 0 disables inline writes."},
	{"inline.budget.bytes", false, func(c *Config) value { return bytes(&c.Node.Settings.InlineBudgetBytes, 0, gib) },
		"Cluster-wide limit on the bytes per second that brokers store inline for held-back producers. The leader divides this " +
			"budget among the busy brokers. 0 leaves produce.inline.budget.bytes as the only limit."},
	{"inline.gather.bytes", false, func(c *Config) value { return bytes(&c.Gather.Bytes, 1024, 16*mib) },
		"Inline records are flushed to an object when they reach this size, or half of inline.max.bytes."},
	{"inline.gather.max.age.ms", false, func(c *Config) value { return millis(&c.Gather.MaxAge, 0, day) },
		"Maximum age of an inline record before it is flushed to an object."},
	{"retention.enforcement.interval.ms", false, func(c *Config) value { return millis(&c.Pruner.RetentionInterval, 1, year) },
		"Average interval between retention checks of a partition; each interval is random, between 0 and twice this value."},
	{"retention.enforcement.max.batches.per.request", false,
		func(c *Config) value { return count(&c.Pruner.RetentionMaxBatches, 0, unbounded) },
		"Maximum batches removed from a partition per retention check; 0 means no limit."},
	{"producer.id.expiration.ms", false, func(c *Config) value { return millis(&c.Pruner.ProducerExpiration, 0, 10*year) },
		"How long an idempotent producer may be idle before its state expires; 0 means never."},
	{"transactional.id.expiration.ms", false, func(c *Config) value { return millis(&c.Pruner.TransactionalIDExpiration, 0, 10*year) },
		"How long a transactional id may be unused before it expires; 0 means never."},
	{"offsets.retention.minutes", false, func(c *Config) value {
		return minutes(&c.Pruner.OffsetsRetention, 1, maxOffsetsRetentionMinutes)
	},
		"How long a consumer group's offsets are retained after its last member left, or after they were committed if that was later."},
}

// gracePeriod is one key for two fields of the server. It shows the longer one where there is to be an archive, and a
// value that is set applies with and without one.
func gracePeriod(c *Config) value {
	retention := millis(&c.FileCleaner.Retention, 0, year)
	v := retention
	v.set = func(text string) error {
		if err := retention.set(text); err != nil {
			return err
		}
		c.ArchiveWindow = 0
		return nil
	}
	v.get = func() string {
		if c.Archive.Enable && c.ObjectStore.Type != objectstore.TypeMemory && c.ArchiveWindow > c.FileCleaner.Retention {
			return millis(&c.ArchiveWindow, 0, year).get()
		}
		return retention.get()
	}
	return v
}
