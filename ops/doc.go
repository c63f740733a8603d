// Package ops holds every operation of the control plane. Each has one file, in reading order: the request, the response, their
// validation, and then either Query, which reads, or the command that goes into the Raft log and its Apply.
//
// A read implements [Query]. A write implements [Write]: it turns its request into one log entry, or into several small ones
// ([Steps]), so that no entry delays the commits of producers. [Encode], [Decode] and [Apply] carry a [Command] through the log.
// Apply validates the whole command before it writes anything. Its effect depends only on the state, the command, and the
// timestamp in the entry, so all nodes reach the same state.
//
// An outcome that a client can cause, such as an unknown topic, is a result. An error from Apply means that the entry cannot be
// applied, and stops the node.
//
// # Terms
//
//	state    the replicated metadata, in package store; a row is one record of it
//	entry    one entry of the Raft log, which holds one command
//	log      the metadata of one partition: its offsets and its batches (but "to log" is to append to the Raft log)
//	batch    a row that locates one or more consecutive Kafka record batches in an object
//	file     the row for one object in the object store, or for the bytes of an inline commit
//	inline   stored in the state itself, until the gatherer flushes it to an object
//	fence    of an object key: a row that makes commits of that key fail
//	replay   the data stored with a file, from which a retry gets the original response
//	cap      a client's limit on the work of one request; a budget limits one entry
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
