// Package ops holds the operations on the control plane's replicated state; package api adds those that need a running node. Each
// has one file, in reading order: the request, the response, their validation, and then either Query, which reads, or the command
// that goes into the Raft log and its Apply.
//
// A read implements [Query]. A write implements [Write]: it turns its request into one log entry, or into several small ones
// ([Steps]), so that no entry delays the commits of producers. [Encode], [Decode] and [Apply] carry a [Command] through the log. A
// command that Apply rejects writes nothing, and neither does a rejected item of a command with many. (A commit still stores its
// file, with each batch's outcome.) The effect of Apply depends only on the state, the command, and the timestamp in the entry, so all
// nodes reach the same state.
//
// An outcome that a client can cause, such as an unknown topic, is a result. An error from Apply means that the entry cannot be
// applied, and stops the node.
//
// # Terms
//
//	state       the replicated metadata, in package store; a row is one record of it
//	entry       one entry of the Raft log, which holds one command
//	log         the metadata of one partition: its offsets and its batches (but "to log" is to append to the Raft log)
//	batch       a row that locates one or more consecutive Kafka record batches in an object
//	file        the row for one object in the object store, or for the bytes of an inline commit
//	inline      stored in the state itself, until the gatherer flushes it to an object
//	fence       of an object key: a row that makes commits of that key fail
//	replay      the data stored with a file, from which a retry gets the original response
//	cap         a client's limit on the work of one request; a budget limits one entry
//	part        one of the entries of a write that needs several; in commit_plan.go, the variable part is a partition
//	marked      of a file: no batch refers to it any more, and it is queued for deletion
//	gather      to move inline records from the state to an object
//	walk        the update of all partitions of a broker, over several entries (brokers_partition_scan.go)
//	switch      the change of a partition from brokers' local logs ("classic") to diskless storage (partitions_state.go)
//	seal        the offset at which a switched or migrated partition becomes diskless; to seal is to fix that offset
//	phase flag  records that a switched partition's records below the seal are all in tiered storage
//	copy        a topic that is being migrated from another Kafka cluster, its source (migration.go)
//	run         a range of offsets that have the same delivery state in a share group
//	archive     the Raft log and the state as kept in the object store, from which the cluster can be restored
//	floor       the oldest log index to which the archive can restore
//	lineage     the row that records whether the state was restored, and whether the cluster owns the archive
//	claim       taking ownership: by a broker of a group or share partition, or by a cluster of an object store prefix
//	hold        a period during which the objects that a backup refers to are not deleted
//	doubt       the record that the state was rolled back, so that tiered storage may have records that it does not know
//
// # Concurrency
//
// The package has no locks and starts no goroutines. The state machine calls Apply for one entry at a time. Queries and Steps.Next
// run concurrently with it, each on a read transaction. One Steps value belongs to one request, and is not safe for concurrent use.
//
// # Map
//
// operations.go registers every operation, with its permission, feature level and other properties. The prefix of the other
// files' names is their subject:
//
//	topics_        creating, describing and soft-deleting topics; the trash; topic configs
//	logs_          a partition's offsets; retention, DeleteRecords, the capped purge and the bounded prune
//	commit_        assigning offsets to produced batches; idempotence; repeated commits
//	producers_     the state of idempotent producers
//	batches_       finding batches for a fetch; merging them, and moving them to other objects
//	compaction_    the passes over compacted topics
//	files_         the objects in the object store, and when they may be deleted
//	groups_        consumer groups, their coordinators and members
//	offsets_       committed offsets
//	shares_        share groups
//	transactions_  transactional ids, markers and pending offsets
//	brokers_       registration, heartbeats and fencing
//	partitions_    replicas, ISR and leader of partitions whose brokers have local logs
//	switch_        switching such a partition to diskless: the seal and the phase flag
//	tiers_         what is known of tiered storage
//	migration_     copies of another Kafka cluster's topics and offsets
//	access_        users, tokens and ACLs
//	quotas_        client quotas
//	schemas_       the highest id of the schema registry
//	cluster_       the archive, the state's clock, digests and events
//
// The machinery that all operations share is in registry.go (the interfaces), write_ (how a request becomes log entries), entry_
// (the encoding of an entry), feature_level, settings.go and errors.go. DESIGN.md gives the reasons for the design.
package ops
