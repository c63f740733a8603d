package ops

// The registration table: one line an operation.
func init() {
	// Data path.
	write[CreateTopicsRequest, CreateTopicsResponse, createTopic]("create-topics", "Create topics, or add partitions to them.")
	write[CommitFileRequest, CommitFileResponse, commitFile]("commit-file", "Assign offsets to the batches of a new object.")
	read[FindBatchesRequest, FindBatchesResponse]("find-batches", "Find the batches to fetch, starting at the given offsets.")
	read[ListOffsetsRequest, ListOffsetsResponse]("list-offsets", "Find offsets by timestamp.")
	frees[DeleteRecordsRequest, DeleteRecordsResponse, deleteRecords]("delete-records", "Advance log start offsets.")
	frees[DeleteTopicsRequest, DeleteTopicsResponse, deleteTopic]("delete-topics", "Soft-delete topics; their data is purged later.")
	frees[TrashTopicsRequest, TrashTopicsResponse, trashTopic]("trash-topics", "Soft-delete topics so that they can be restored "+
		"for a limited time.").since(UndeleteLevel)
	write[UndeleteTopicRequest, UndeleteTopicResponse, undeleteTopic]("undelete-topic", "Restore a deleted topic.").since(UndeleteLevel).whenFull()
	read[GetLogInfoRequest, GetLogInfoResponse]("get-log-info", "Read the offsets and sizes of logs.")
	read[GetProducerStateRequest, GetProducerStateResponse]("get-producer-state", "Read the state of idempotent producers.")
	read[GetCrossTierLogStartRequest, GetCrossTierLogStartResponse]("get-cross-tier-log-start", "Read the lowest offsets in tiered storage.")

	// Maintenance.
	frees[PurgeDeletedLogsRequest, PurgeDeletedLogsResponse, purgeLogs]("purge-deleted-logs", "Purge the data of soft-deleted logs.").Background = true
	frees[PruneDisklessLogsRequest, PruneDisklessLogsResponse, pruneLog]("prune-diskless-logs", "Remove batches that are in tiered storage.").Background = true
	frees[EnforceRetentionRequest, EnforceRetentionResponse, retainLog]("enforce-retention", "Enforce size-based and time-based retention.").Background = true
	read[GetFilesToDeleteRequest, GetFilesToDeleteResponse]("get-files-to-delete", "List files whose objects may be deleted.")
	frees[DeleteFilesRequest, DeleteFilesResponse, deleteFiles]("delete-files", "Remove the metadata of files whose objects are deleted.")
	write[IsSafeToDeleteFileRequest, IsSafeToDeleteFileResponse, fenceFile]("is-safe-to-delete-file", "Check that an uploaded object is not committed "+
		"and is safe to delete.")
	write[AdvanceCrossTierLogStartRequest, AdvanceCrossTierLogStartResponse, someItems[AdvanceLogStart, CrossTierLogStart, *AdvanceLogStart]]("advance-cross-tier-log-start", "Report the lowest offsets in tiered storage.")
	write[InitDisklessLogRequest, InitDisklessLogResponse, initLogs]("init-diskless-log", "Initialize the diskless part of logs.")
	write[RepairDisklessLogRequest, RepairDisklessLogResponse, someItems[RepairLog, RepairedLog, *RepairLog]]("repair-diskless-log", "Set the first diskless offset of logs.")
	frees[ExpireProducersRequest, ExpireProducersResponse, dropIdleProducers]("expire-producers", "Expire idle producers.").Background = true
	frees[ExpireFencesRequest, ExpireFencesResponse, dropFences]("expire-fences", "Remove expired fences.").Background = true
	frees[ExpireReplaysRequest, ExpireReplaysResponse, dropReplays]("expire-replays", "Expire the cached responses of old commits.").Background = true
	frees[ExpireGatheredRequest, ExpireGatheredResponse, dropGathered]("expire-gathered", "Expire inline files that were flushed to object "+
		"storage long ago.").since(InlineLevel).Background = true
	read[FindBatchesToMergeRequest, FindBatchesToMergeResponse]("find-batches-to-merge", "List the oldest batches of partitions that have "+
		"been merged the same number of times.").since(MergesLevel)
	frees[MergeBatchesRequest, MergeBatchesResponse, mergeBatches]("merge-batches", "Replace each run of batches with one merged batch.").since(MergesLevel).Background = true
	read[FindLogsToCompactRequest, FindLogsToCompactResponse]("find-logs-to-compact", "List partitions whose compaction is due.").since(CompactionLevel)
	frees[BeginCompactionRequest, BeginCompactionResponse, beginPasses]("begin-compaction", "Begin compaction passes, or renew their leases.").since(CompactionLevel)
	frees[CompactBatchesRequest, CompactBatchesResponse, compactBatches]("compact-batches", "Replace batches with what compaction has left of them.").since(CompactionLevel).Background = true
	read[FindFilesToReclaimRequest, FindFilesToReclaimResponse]("find-files-to-reclaim", "List objects with dead bytes.").since(ReclaimLevel)
	read[FindBatchesInFileRequest, FindBatchesInFileResponse]("find-batches-in-file", "List the batches of an object.").since(ReclaimLevel)
	frees[MoveBatchesRequest, MoveBatchesResponse, moveBatches]("move-batches", "Replace batches with their copies in another "+
		"object.").since(ReclaimLevel).Background = true
	writeWhole[IndexFilesRequest, IndexFilesResponse]("index-files", "Count the live bytes of older objects.").since(ReclaimLevel).Background = true

	// Brokers, their partitions, and the switch.
	write[RegisterBrokerRequest, RegisterBrokerResponse, registerBroker]("register-broker", "Register a broker that has started.").since(2)
	writeWhole[RegisterNodeBrokerRequest, RegisterNodeBrokerResponse]("register-node-broker",
		"Register a node's built-in broker.").since(GroupsLevel).whenFull()
	write[BrokerHeartbeatRequest, BrokerHeartbeatResponse, heartbeat]("broker-heartbeat", "Send a broker heartbeat.").since(2).whenFull()
	write[FenceBrokerRequest, FenceBrokerResponse, fenceBroker]("fence-broker", "Fence a broker.").since(2).whenFull()
	write[UnfenceBrokerRequest, UnfenceBrokerResponse, unfenceBroker]("unfence-broker", "Unfence a broker.").since(2).whenFull()
	write[RegisterPartitionsRequest, RegisterPartitionsResponse, registerPartitions]("register-partitions", "Register partitions that have replicas on brokers.").since(2)
	writeWhole[AlterPartitionRequest, AlterPartitionResponse]("alter-partition", "Change the ISR of a partition, as its leader.").since(2).whenFull()
	writeWhole[ElectLeaderRequest, ElectLeaderResponse]("elect-leader", "Elect a new leader for a partition.").since(2).whenFull()
	writeWhole[BeginSwitchRequest, BeginSwitchResponse]("begin-switch", "Start switching a classic topic to diskless.").since(2)
	write[CommitSealRequest, CommitSealResponse, someItems[CommitSeal, CommittedSeal, *CommitSeal]]("commit-seal", "Commit the offsets at which partitions become diskless.").since(2).SealsLogs = true
	write[CommitPrefixInRemoteStorageRequest, CommitPrefixInRemoteStorageResponse, someItems[CommitPrefix, CommittedPrefix, *CommitPrefix]]("commit-prefix-in-remote-storage", "Make the remote copy of classic prefixes authoritative.").since(2)
	writeWhole[OverrideSwitchRequest, OverrideSwitchResponse]("override-switch", "Override the switch state of a partition, as an operator.").since(2)
	read[DescribePartitionsRequest, DescribePartitionsResponse]("describe-partitions", "Read the registrations of partitions.").since(2)

	// Migration from another Kafka cluster. Its fence must be lifted also when the disk is full.
	write[CommitCopyRequest, CommitCopyResponse, commitCopy]("commit-copy",
		"Append records that were copied from another cluster.").since(MigrationLevel)
	write[CopyOffsetsRequest, CopyOffsetsResponse, someItems[CopiedGroup, GroupLocation, *CopiedGroup]]("copy-offsets",
		"Store offsets that consumer groups have committed in another cluster.").since(MigrationLevel)
	write[UpdateMigrationRequest, UpdateMigrationResponse, updateMigration]("update-migration",
		"Stop, revert or finish the migration of a topic.").since(MigrationLevel).whenFull()

	// Consumer groups. Coordinators go on without space, as far as their groups do not grow: see GrowthOf.
	write[ClaimGroupsRequest, ClaimGroupsResponse, someItems[ClaimGroup, *ClaimedGroup, *ClaimGroup]]("claim-groups", "Find the coordinators of consumer groups, "+
		"assigning one where there is none.").since(GroupsLevel).whenFull()
	writeWhole[PutGroupRequest, PutGroupResponse]("put-group", "Store the state of a consumer group after a rebalance.").since(GroupsLevel).whenFull()
	read[DescribeGroupsRequest, DescribeGroupsResponse]("describe-groups", "Describe consumer groups.").since(GroupsLevel)
	read[ListGroupsRequest, ListGroupsResponse]("list-groups", "List consumer groups.").since(GroupsLevel)
	read[ListGroupMembersRequest, ListGroupMembersResponse]("list-group-members", "List the stored members of a consumer group.").since(ConsumerGroupsLevel)
	writeWhole[PutGroupConfigRequest, PutGroupConfigResponse]("put-group-config", "Change the config of a consumer group.").since(ConsumerGroupsLevel)
	read[ListGroupConfigsRequest, ListGroupConfigsResponse]("list-group-configs", "List the configs of consumer groups.").since(ConsumerGroupsLevel)
	write[CommitOffsetsRequest, CommitOffsetsResponse, commitOffsets]("commit-offsets", "Commit consumer group offsets.").since(GroupsLevel)
	read[GetOffsetsRequest, GetOffsetsResponse]("get-offsets", "Fetch the committed offsets of consumer groups.").since(GroupsLevel)
	frees[DeleteOffsetsRequest, DeleteOffsetsResponse, deleteOffsets]("delete-offsets", "Delete committed offsets of a consumer group.").since(GroupsLevel)
	frees[DeleteGroupsRequest, DeleteGroupsResponse, deleteGroup]("delete-groups", "Delete empty consumer groups.").since(GroupsLevel)
	frees[ExpireOffsetsRequest, ExpireOffsetsResponse, dropOffsets]("expire-offsets", "Expire unused committed offsets.").since(GroupsLevel).Background = true

	// Share groups. A queue is drained also when the disk is full: a row is replaced, and its size is bounded.
	write[AlterSharePartitionsRequest, AlterSharePartitionsResponse, alterSharePartitions]("alter-share-partitions",
		"Create, reset or delete partitions of a share group.").since(ShareGroupsLevel).whenFull()
	write[ClaimSharePartitionsRequest, ClaimSharePartitionsResponse, claimSharePartitions]("claim-share-partitions",
		"Become the holder of partitions of share groups.").since(ShareGroupsLevel).whenFull()
	write[PutSharePartitionsRequest, PutSharePartitionsResponse, someItems[sharePut, SharePartitionResult, *sharePut]](
		"put-share-partitions", "Store acknowledgements and delivery counts of share groups.").since(ShareGroupsLevel).whenFull()
	read[GetSharePartitionsRequest, GetSharePartitionsResponse]("get-share-partitions",
		"Read partitions of share groups.").since(ShareGroupsLevel)
	read[ListSharePartitionsRequest, ListSharePartitionsResponse]("list-share-partitions",
		"List the partitions of a share group with their lag.").since(ShareGroupsLevel)
	read[ListShareClientsRequest, ListShareClientsResponse]("list-share-clients",
		"List the client ids of the members of share groups.").since(ShareGroupsLevel)

	// Transactions. One that cannot end without space would stall every read_committed consumer.
	writeWhole[InitProducerRequest, InitProducerResponse]("init-producer", "Give a transactional id a producer id and a new epoch.").since(TransactionsLevel)
	writeWhole[AddToTransactionRequest, AddToTransactionResponse]("add-to-transaction", "Add partitions and consumer groups to a transaction.").since(TransactionsLevel)
	writeWhole[EndTransactionRequest, EndTransactionResponse]("end-transaction", "Commit or abort a transaction.").since(TransactionsLevel).whenFull()
	writeWhole[AbortTransactionRequest, AbortTransactionResponse]("abort-transaction", "Abort a transaction in its producer's place.").since(TransactionsLevel).whenFull()
	read[DescribeTransactionsRequest, DescribeTransactionsResponse]("describe-transactions", "Describe transactional ids.").since(TransactionsLevel)
	read[ListTransactionsRequest, ListTransactionsResponse]("list-transactions", "List transactional ids, or open transactions.").since(TransactionsLevel)
	frees[ExpireTransactionsRequest, ExpireTransactionsResponse, dropTransactions]("expire-transactions", "Expire unused transactional ids.").since(TransactionsLevel).Background = true
	frees[ExpireAbortsRequest, ExpireAbortsResponse, dropAborts]("expire-aborts", "Forget aborted transactions below the log start, or removed by compaction.").since(TransactionsLevel).Background = true

	// Users and rights. An administrator must get in, and shut others out, also when the disk is full.
	writeWhole[PutUserRequest, PutUserResponse]("put-user", "Create or update a user.").since(AccessLevel).whenFull()
	writeWhole[DeleteUserRequest, DeleteUserResponse]("delete-user", "Delete a user.").since(AccessLevel).whenFull()
	read[ListUsersRequest, ListUsersResponse]("list-users", "List users and their tokens.").since(AccessLevel)
	writeWhole[CreateTokenRequest, CreateTokenResponse]("create-token", "Create a token for a user.").since(AccessLevel)
	writeWhole[DeleteTokenRequest, DeleteTokenResponse]("delete-token", "Revoke a token.").since(AccessLevel).whenFull()
	writeWhole[CreateAclsRequest, CreateAclsResponse]("create-acls", "Create ACLs.").since(AccessLevel).whenFull()
	writeWhole[DeleteAclsRequest, DeleteAclsResponse]("delete-acls", "Delete ACLs.").since(AccessLevel).whenFull()
	read[DescribeAclsRequest, DescribeAclsResponse]("describe-acls", "Describe ACLs.").since(AccessLevel)
	writeWhole[SetAccessRequest, SetAccessResponse]("set-access", "Enable or disable required authentication on all listeners.").since(AccessLevel).whenFull()

	// Client quotas. The client that fills the disk must be throttled then, too.
	writeWhole[AlterQuotaRequest, AlterQuotaResponse]("alter-quota", "Set or remove the byte rates of a user or client id.").since(QuotasLevel).whenFull()
	read[ListQuotasRequest, ListQuotasResponse]("list-quotas", "List client quotas.").since(QuotasLevel)

	// The schema registry.
	writeWhole[RecordSchemaIDRequest, RecordSchemaIDResponse](
		"record-schema-id", "Record an id that the schema registry has given.").since(SchemaIDsLevel).whenFull()

	// Lists.
	read[ListTopicsRequest, ListTopicsResponse]("list-topics", "List topics.")
	read[FindTopicsRequest, FindTopicsResponse]("find-topics", "Look up topics by name or id.").since(FindTopicsLevel)
	read[DescribeTopicRequest, DescribeTopicResponse]("describe-topic", "Describe a topic and its logs.")
	read[ListFilesRequest, ListFilesResponse]("list-files", "List files.")

	// Proposed by nodes alone.
	internal[checkpointDigest]("checkpoint-digest", "Record the digest of the state at a log entry.")
	internal[raiseFeatureLevel]("raise-feature-level", "Raise the feature level.")
	internal[setEventHistory]("set-event-history", "Set how many changes are retained for watchers.").since(EventsFeatureLevel)
	internal[setClock]("set-clock", "Reset the cluster clock to the time of a quorum.").since(ClockLevel)
	internal[doubtTiers]("doubt-tiers", "Mark remote storage metadata as untrusted after a state rollback.").since(TiersLevel)
	internal[releaseTopics]("release-topics", "Schedule deleted topics for purging once their restore period ends.").since(UndeleteLevel)
	internal[updateArchive]("update-archive", "Record a claim on the object store prefix, the archive's floor, or its end.").since(ArchiveLevel)
	internal[updateHolds]("update-holds", "Hold objects for a backup, or release them.").since(HoldsLevel)
	internal[advanceBroker]("advance-broker", "Continue a broker state change across its partitions.").since(2)
}

// requestPointer and commandPointer let a line of the table name types, where the methods are those of pointers.
type requestPointer[T any] interface {
	*T
	Write
}

type commandPointer[T any] interface {
	*T
	Command
}

// read registers a query by the types of its request and answer.
func read[Req, Resp any, R interface {
	*Req
	Query
}](name, summary string) *Operation {
	return register(Operation{Name: name, Summary: summary,
		NewRequest: func() Request { return R(new(Req)) }, NewResponse: func() any { return new(Resp) }})
}

// write registers a write by the types of its request, answer and command.
func write[Req, Resp, Cmd any, R requestPointer[Req], C commandPointer[Cmd]](name, summary string) *Operation {
	return register(Operation{Name: name, Summary: summary,
		NewRequest: func() Request { return R(new(Req)) }, NewResponse: func() any { return new(Resp) },
		NewCommand: func() Command { return C(new(Cmd)) }})
}

// writeWhole registers a write that is logged as it was asked: see logWhole.
func writeWhole[Req, Resp any, R requestPointer[Req], P decider[Req, *Resp]](name, summary string) *Operation {
	return write[Req, Resp, wholeCommand[Req, *Resp, P], R](name, summary)
}

// frees registers a write that takes less space than it frees.
func frees[Req, Resp, Cmd any, R requestPointer[Req], C commandPointer[Cmd]](name, summary string) *Operation {
	return write[Req, Resp, Cmd, R, C](name, summary).whenFull()
}

// internal registers a command that no client asks for.
func internal[Cmd any, C commandPointer[Cmd]](name, summary string) *Operation {
	return register(Operation{Name: name, Summary: summary, RunsWhenFull: true, NewCommand: func() Command { return C(new(Cmd)) }})
}

// since sets the feature level at which the operation may be logged.
func (o *Operation) since(level uint64) *Operation {
	o.FeatureLevel = level
	return o
}

// whenFull has a node short of space go on with the operation.
func (o *Operation) whenFull() *Operation {
	o.RunsWhenFull = true
	return o
}
