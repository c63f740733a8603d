package ops

import "github.com/cpnode/cpnode/ops/policy"

// The table of all operations. Each entry has its Go types, name and summary, and then declares:
//
//   - the feature level that it requires;
//   - who may call it, and for a write, whether it is audited and whether a client may retry it (package policy);
//   - for a write, whether it runs on a full disk, whether it changes objects, and whether it depends on ages (registry_declare.go).
//
// None of these can be omitted. The route, OpenAPI description, metrics and the table in docs/operations.md follow from the entry.
func init() {
	// Data path.
	write[CreateTopicsRequest, CreateTopicsResponse, createTopic](
		"create-topics", "Create topics, or add partitions to them.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.Idempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[CommitFileRequest, CommitFileResponse, commitFile](
		"commit-file", "Assign offsets to the batches of a new object.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		needsSpace, changesObjects, usesAges)
	read[FindBatchesRequest, FindBatchesResponse](
		"find-batches", "Find the batches to fetch, starting at the given offsets.",
		baseLevel, policy.Brokers).sharesReadIndex()
	read[ListOffsetsRequest, ListOffsetsResponse](
		"list-offsets", "Find offsets by timestamp.",
		baseLevel, policy.Observers).sharesReadIndex()
	write[DeleteRecordsRequest, DeleteRecordsResponse, deleteRecords](
		"delete-records", "Advance log start offsets.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[DeleteTopicsRequest, DeleteTopicsResponse, deleteTopic](
		"delete-topics", "Soft-delete topics; their data is purged later.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.Idempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[TrashTopicsRequest, TrashTopicsResponse, trashTopic](
		"trash-topics", "Soft-delete topics so that they can be restored for a limited time.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[UndeleteTopicRequest, UndeleteTopicResponse, undeleteTopic](
		"undelete-topic", "Restore a deleted topic.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[GetLogInfoRequest, GetLogInfoResponse](
		"get-log-info", "Read the offsets and sizes of logs.",
		baseLevel, policy.Observers)
	read[GetProducerStateRequest, GetProducerStateResponse](
		"get-producer-state", "Read the state of idempotent producers.",
		baseLevel, policy.Observers)
	read[GetCrossTierLogStartRequest, GetCrossTierLogStartResponse](
		"get-cross-tier-log-start", "Read the lowest offsets in tiered storage.",
		baseLevel, policy.Observers)

	// Maintenance.
	write[PurgeDeletedLogsRequest, PurgeDeletedLogsResponse, purgeLogs](
		"purge-deleted-logs", "Purge the data of soft-deleted logs.",
		baseLevel, policy.Write(policy.Operators, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	write[PruneDisklessLogsRequest, PruneDisklessLogsResponse, pruneLog](
		"prune-diskless-logs", "Remove batches that are in tiered storage.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges).background()
	write[EnforceRetentionRequest, EnforceRetentionResponse, retainLog](
		"enforce-retention", "Enforce size-based and time-based retention.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	read[GetFilesToDeleteRequest, GetFilesToDeleteResponse](
		"get-files-to-delete", "List files whose objects may be deleted.",
		baseLevel, policy.Brokers)
	write[DeleteFilesRequest, DeleteFilesResponse, deleteFiles](
		"delete-files", "Remove the metadata of files whose objects are deleted.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		runsWhenFull, changesObjects, ignoresAges)
	write[IsSafeToDeleteFileRequest, IsSafeToDeleteFileResponse, fenceFile](
		"is-safe-to-delete-file", "Check that an uploaded object is not committed and is safe to delete.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		needsSpace, changesObjects, ignoresAges)
	write[AdvanceCrossTierLogStartRequest, AdvanceCrossTierLogStartResponse,
		itemsCommand[AdvanceLogStart, CrossTierLogStart, *AdvanceLogStart]](
		"advance-cross-tier-log-start", "Report the lowest offsets in tiered storage.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[InitDisklessLogRequest, InitDisklessLogResponse, initLogs](
		"init-diskless-log", "Initialize the diskless part of logs.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[RepairDisklessLogRequest, RepairDisklessLogResponse, itemsCommand[RepairLog, RepairedLog, *RepairLog]](
		"repair-diskless-log", "Set the first diskless offset of logs.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[ExpireProducersRequest, ExpireProducersResponse, dropIdleProducers](
		"expire-producers", "Expire idle producers.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	write[ExpireFencesRequest, ExpireFencesResponse, dropFences](
		"expire-fences", "Remove expired fences.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	write[ExpireReplaysRequest, ExpireReplaysResponse, dropReplays](
		"expire-replays", "Expire the cached responses of old commits.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	write[ExpireGatheredRequest, ExpireGatheredResponse, dropGathered](
		"expire-gathered", "Expire inline files that were flushed to object storage long ago.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	read[FindBatchesToMergeRequest, FindBatchesToMergeResponse](
		"find-batches-to-merge", "List the oldest batches of partitions that have been merged the same number of times.",
		baseLevel, policy.Brokers)
	write[MergeBatchesRequest, MergeBatchesResponse, mergeBatches](
		"merge-batches", "Replace each run of batches with one merged batch.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, changesObjects, ignoresAges).background()
	read[FindLogsToCompactRequest, FindLogsToCompactResponse](
		"find-logs-to-compact", "List partitions whose compaction is due.",
		baseLevel, policy.Brokers)
	write[BeginCompactionRequest, BeginCompactionResponse, beginPasses](
		"begin-compaction", "Begin compaction passes, or renew their leases.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, changesObjects, usesAges)
	write[CompactBatchesRequest, CompactBatchesResponse, compactBatches](
		"compact-batches", "Replace batches with what compaction has left of them.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, changesObjects, ignoresAges).background()
	read[FindFilesToReclaimRequest, FindFilesToReclaimResponse](
		"find-files-to-reclaim", "List objects with dead bytes.",
		baseLevel, policy.Brokers)
	read[FindBatchesInFileRequest, FindBatchesInFileResponse](
		"find-batches-in-file", "List the batches of an object.",
		baseLevel, policy.Brokers)
	write[MoveBatchesRequest, MoveBatchesResponse, moveBatches](
		"move-batches", "Replace batches with their copies in another object.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, changesObjects, ignoresAges).background()
	simpleWrite[IndexFilesRequest, IndexFilesResponse](
		"index-files", "Count the live bytes of older objects.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges).background()

	// Brokers, their partitions, and the switch to diskless.
	write[RegisterBrokerRequest, RegisterBrokerResponse, registerBroker](
		"register-broker", "Register a broker that has started.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[RegisterNodeBrokerRequest, RegisterNodeBrokerResponse](
		"register-node-broker", "Register a node's built-in broker.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[BrokerHeartbeatRequest, BrokerHeartbeatResponse, heartbeat](
		"broker-heartbeat", "Send a broker heartbeat.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[FenceBrokerRequest, FenceBrokerResponse, fenceBroker](
		"fence-broker", "Fence a broker.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[UnfenceBrokerRequest, UnfenceBrokerResponse, unfenceBroker](
		"unfence-broker", "Unfence a broker.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[RegisterPartitionsRequest, RegisterPartitionsResponse, registerPartitions](
		"register-partitions", "Register partitions that have replicas on brokers.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[AlterPartitionRequest, AlterPartitionResponse](
		"alter-partition", "Change the ISR of a partition, as its leader.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[ElectLeaderRequest, ElectLeaderResponse](
		"elect-leader", "Elect a new leader for a partition.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[BeginSwitchRequest, BeginSwitchResponse](
		"begin-switch", "Start switching a classic topic to diskless.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[CommitSealRequest, CommitSealResponse, itemsCommand[CommitSeal, CommittedSeal, *CommitSeal]](
		"commit-seal", "Commit the offsets at which partitions become diskless.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges).sealsLogs()
	write[CommitPrefixInRemoteStorageRequest, CommitPrefixInRemoteStorageResponse,
		itemsCommand[CommitPrefix, CommittedPrefix, *CommitPrefix]](
		"commit-prefix-in-remote-storage", "Make the remote copy of classic prefixes authoritative.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[OverrideSwitchRequest, OverrideSwitchResponse](
		"override-switch", "Override the switch state of a partition, as an operator.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	read[DescribePartitionsRequest, DescribePartitionsResponse](
		"describe-partitions", "Read the registrations of partitions.",
		baseLevel, policy.Observers)

	// Migration from another Kafka cluster. Its fence must be lifted also when the disk is full.
	write[CommitCopyRequest, CommitCopyResponse, commitCopy](
		"commit-copy", "Append records that were copied from another cluster.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		needsSpace, changesObjects, ignoresAges)
	write[CopyOffsetsRequest, CopyOffsetsResponse, itemsCommand[CopiedGroup, GroupLocation, *CopiedGroup]](
		"copy-offsets", "Store offsets that consumer groups have committed in another cluster.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	write[UpdateMigrationRequest, UpdateMigrationResponse, updateMigration](
		"update-migration", "Stop, revert or finish the migration of a topic.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)

	// Consumer groups. Coordinators keep working on a full disk, as long as their groups do not grow: see GrowthOf.
	write[ClaimGroupsRequest, ClaimGroupsResponse, itemsCommand[ClaimGroup, *ClaimedGroup, *ClaimGroup]](
		"claim-groups", "Find the coordinators of consumer groups, assigning one where there is none.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[PutGroupRequest, PutGroupResponse](
		"put-group", "Store the state of a consumer group after a rebalance.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[DescribeGroupsRequest, DescribeGroupsResponse](
		"describe-groups", "Describe consumer groups.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[ListGroupsRequest, ListGroupsResponse](
		"list-groups", "List consumer groups.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[ListGroupMembersRequest, ListGroupMembersResponse](
		"list-group-members", "List the stored members of a consumer group.",
		baseLevel, policy.Observers)
	simpleWrite[PutGroupConfigRequest, PutGroupConfigResponse](
		"put-group-config", "Change the config of a consumer group.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	read[ListGroupConfigsRequest, ListGroupConfigsResponse](
		"list-group-configs", "List the configs of consumer groups.",
		baseLevel, policy.Observers)
	write[CommitOffsetsRequest, CommitOffsetsResponse, commitOffsets](
		"commit-offsets", "Commit consumer group offsets.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	read[GetOffsetsRequest, GetOffsetsResponse](
		"get-offsets", "Fetch the committed offsets of consumer groups.",
		baseLevel, policy.Observers).sharesReadIndex()
	write[DeleteOffsetsRequest, DeleteOffsetsResponse, deleteOffsets](
		"delete-offsets", "Delete committed offsets of a consumer group.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges)
	write[DeleteGroupsRequest, DeleteGroupsResponse, deleteGroup](
		"delete-groups", "Delete empty consumer groups.",
		baseLevel, policy.Write(policy.Brokers, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[ExpireOffsetsRequest, ExpireOffsetsResponse, dropOffsets](
		"expire-offsets", "Expire unused committed offsets.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()

	// Share groups. A queue is drained also when the disk is full: a row is replaced, and its size is bounded.
	write[AlterSharePartitionsRequest, AlterSharePartitionsResponse, alterSharePartitions](
		"alter-share-partitions", "Create, reset or delete partitions of a share group.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[ClaimSharePartitionsRequest, ClaimSharePartitionsResponse, claimSharePartitions](
		"claim-share-partitions", "Become the holder of partitions of share groups.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[PutSharePartitionsRequest, PutSharePartitionsResponse, itemsCommand[sharePut, SharePartitionResult, *sharePut]](
		"put-share-partitions", "Store acknowledgements and delivery counts of share groups.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[GetSharePartitionsRequest, GetSharePartitionsResponse](
		"get-share-partitions", "Read partitions of share groups.",
		baseLevel, policy.Observers)
	read[ListSharePartitionsRequest, ListSharePartitionsResponse](
		"list-share-partitions", "List the partitions of a share group with their lag.",
		baseLevel, policy.Observers)
	read[ListShareClientsRequest, ListShareClientsResponse](
		"list-share-clients", "List the client ids of the members of share groups.",
		baseLevel, policy.Observers)

	// Transactions. One that could not end on a full disk would stall every read_committed consumer.
	simpleWrite[InitProducerRequest, InitProducerResponse](
		"init-producer", "Give a transactional id a producer id and a new epoch.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[AddToTransactionRequest, AddToTransactionResponse](
		"add-to-transaction", "Add partitions and consumer groups to a transaction.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[EndTransactionRequest, EndTransactionResponse](
		"end-transaction", "Commit or abort a transaction.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[AbortTransactionRequest, AbortTransactionResponse](
		"abort-transaction", "Abort a transaction in its producer's place.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[DescribeTransactionsRequest, DescribeTransactionsResponse](
		"describe-transactions", "Describe transactional ids.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[ListTransactionsRequest, ListTransactionsResponse](
		"list-transactions", "List transactional ids, or open transactions.",
		baseLevel, policy.Observers)
	write[ExpireTransactionsRequest, ExpireTransactionsResponse, dropTransactions](
		"expire-transactions", "Expire unused transactional ids.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, usesAges).background()
	write[ExpireAbortsRequest, ExpireAbortsResponse, dropAborts](
		"expire-aborts", "Forget aborted transactions below the log start, or removed by compaction.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges).background()

	// Users and permissions. An administrator must be able to log in, and to lock others out, when the disk is full.
	simpleWrite[PutUserRequest, PutUserResponse](
		"put-user", "Create or update a user.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[DeleteUserRequest, DeleteUserResponse](
		"delete-user", "Delete a user.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[ListUsersRequest, ListUsersResponse](
		"list-users", "List users and their tokens.",
		baseLevel, policy.Observers)
	simpleWrite[CreateTokenRequest, CreateTokenResponse](
		"create-token", "Create a token for a user.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		needsSpace, leavesObjects, ignoresAges)
	simpleWrite[DeleteTokenRequest, DeleteTokenResponse](
		"delete-token", "Revoke a token.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[CreateAclsRequest, CreateAclsResponse](
		"create-acls", "Create ACLs.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[DeleteAclsRequest, DeleteAclsResponse](
		"delete-acls", "Delete ACLs.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[DescribeAclsRequest, DescribeAclsResponse](
		"describe-acls", "Describe ACLs.",
		baseLevel, policy.Observers)
	simpleWrite[SetAccessRequest, SetAccessResponse](
		"set-access", "Enable or disable required authentication on all listeners.",
		baseLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)

	// Client quotas. The client that fills the disk must be throttled then, too.
	simpleWrite[AlterQuotaRequest, AlterQuotaResponse](
		"alter-quota", "Set or remove the quota of a user or client id.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[ListQuotasRequest, ListQuotasResponse](
		"list-quotas", "List client quotas.",
		baseLevel, policy.Observers)

	// The schema registry.
	simpleWrite[RecordSchemaIDRequest, RecordSchemaIDResponse](
		"record-schema-id", "Record an id that the schema registry has given.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.Idempotent),
		runsWhenFull, leavesObjects, ignoresAges)

	// Iceberg tables. Retention waits for a table, so one that could not commit on a full disk would keep it full.
	simpleWrite[CommitTableRequest, TableResult](
		"commit-table", "Commit a snapshot of an Iceberg table, and move its offsets.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, changesObjects, usesAges)
	simpleWrite[ReportTableRequest, TableResult](
		"report-table", "Record a problem of an Iceberg table.",
		baseLevel, policy.Write(policy.Brokers, policy.NotAudited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	write[DropTableRequest, TableResult, dropTable](
		"drop-table", "Move an Iceberg table to the trash.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[UndeleteTableRequest, TableResult](
		"undelete-table", "Restore a dropped Iceberg table.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[AlterTableRequest, TableResult](
		"alter-table", "Rename an Iceberg table, or have it rewritten.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	simpleWrite[EraseTableRowsRequest, TableResult](
		"erase-table-rows", "Have rows erased from an Iceberg table.",
		baseLevel, policy.Write(policy.Operators, policy.Audited, policy.NotIdempotent),
		runsWhenFull, leavesObjects, ignoresAges)
	read[GetTableErasuresRequest, GetTableErasuresResponse](
		"get-table-erasures", "Get the erasures that wait for an Iceberg table.",
		baseLevel, policy.Brokers)
	read[DescribeTableRequest, DescribeTableResponse](
		"describe-table", "Describe an Iceberg table and its offsets.",
		baseLevel, policy.Observers)
	read[ListTablesRequest, ListTablesResponse](
		"list-tables", "List Iceberg tables.",
		baseLevel, policy.Observers)

	// Lists.
	read[ListTopicsRequest, ListTopicsResponse](
		"list-topics", "List topics.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[FindTopicsRequest, FindTopicsResponse](
		"find-topics", "Look up topics by name or id.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[DescribeTopicRequest, DescribeTopicResponse](
		"describe-topic", "Describe a topic and its logs.",
		baseLevel, policy.Observers).sharesReadIndex()
	read[ListFilesRequest, ListFilesResponse](
		"list-files", "List files.",
		baseLevel, policy.Brokers)

	// Only nodes propose these. They have no route, and run when the disk is full.
	internal[checkpointDigest]("checkpoint-digest", baseLevel,
		"Record the digest of the state at a log entry.")
	internal[raiseFeatureLevel]("raise-feature-level", baseLevel,
		"Raise the feature level.")
	internal[setEventHistory]("set-event-history", baseLevel,
		"Set how many changes are retained for watchers.")
	internal[setClock]("set-clock", baseLevel,
		"Reset the cluster clock to the time of a quorum.")
	internal[doubtTiers]("doubt-tiers", baseLevel,
		"Mark remote storage metadata as untrusted after a state rollback.")
	internal[releaseTopics]("release-topics", baseLevel,
		"Schedule deleted topics for purging once their restore period ends.")
	internal[updateArchive]("update-archive", baseLevel,
		"Record a claim on the object store prefix, the archive's floor, or its end.")
	internal[updateHolds]("update-holds", baseLevel,
		"Hold objects for a backup, or release them.")
	internal[advanceTableMark]("advance-table-mark", baseLevel,
		"Record that the unneeded files of an Iceberg table are deleted, or take it out of the trash.")
	internal[forgetErasures]("forget-erasures", 13,
		"Forget the erasures of Iceberg tables whose records the topic has deleted.")
	internal[recordTableGlue]("record-table-glue", baseLevel,
		"Record what AWS Glue has of an Iceberg table.")
	internal[recordBrokerSilence]("record-broker-silence", BrokerSilenceLevel,
		"Record for how long leaders have had no heartbeat from brokers.")
	internal[advanceBroker]("advance-broker", baseLevel,
		"Continue a broker state change across its partitions.")
}
