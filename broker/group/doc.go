// Package group is the Kafka group coordinator, which tracks membership, assigns partitions and stores committed offsets. The package
// implements classic groups, consumer groups (KIP-848), share groups (KIP-932) and streams groups (KIP-1071) on kmsg's types, and is
// independent of connections.
//
// The package uses these terms:
//
//   - A row is a record in the control plane's state. Each group has a row, and so does each member of a consumer-type group.
//   - A consumer-type group is a group whose assignment the coordinator computes: a consumer group, a share group or a streams group.
//     group.consumer is nil for a classic group. A classic member uses JoinGroup and SyncGroup, and may be in a consumer group.
//   - A change is a queued update of a consumer-type group's rows. Changes are stored in order, before the responses that report them.
//   - The target is a group's target assignment, on which the members converge. A member is converged once it holds its whole target. A job
//     (targetJob) computes a target from a copy of the group, outside the lock.
//   - A claim is a control plane write that makes a broker the coordinator of a group. group.epoch is the epoch of the claim, and fences
//     the coordinator's writes. consumerGroup.epoch is Kafka's group epoch.
//   - A group is placed on the broker that Config.Placement selects, which claims the group if the group has no live coordinator.
//   - A term is the period from Serve to Leave. "The lock" is the term's mutex, which guards all groups. A broker that shuts down
//     resigns before Leave: Resign stores the members' silence, and completes the accepted offset commits.
//   - A parked request waits for its group to be loaded, or for a rebalance. member.join and member.sync are non-nil while the member's
//     JoinGroup or SyncGroup is parked.
//   - A pending member id was issued with MEMBER_ID_REQUIRED, and has not been used to join yet.
//   - A member's silence is the time since a coordinator last heard from the member. A member that was loaded from the stored state is
//     called unheard until its first request to this coordinator.
//   - A restore takes the cluster back to an earlier state, and raises the cluster's leader epoch (clusterEpoch).
//   - An outline is the stored state of a classic group without member metadata and assignments. A member that was loaded from an outline
//     is outlined until the member rejoins.
//   - A profile is a member's identity and subscription. The profile's viewer is the principal whose permissions limit a regex
//     subscription.
//   - An Away member is a static member that has left temporarily. Its successor is the next member with the same instance id.
//   - A streams group's layout is its topology resolved against the existing topics: the task counts, or the problem that blocks them.
//   - The catalog is the coordinator's cache of the existing topics.
//   - The plane is the control plane. A dropped group has been removed from memory; the next request loads the group again.
//
// Files for all groups:
//
//	coordinator.go  Coordinator, Serve and Leave
//	load.go         loading a group at its first request; create.go: groups without a row
//	orphans.go      claiming, on request, a group whose coordinator is gone
//	store.go        writing a group to the control plane
//	commits.go      offset commits; commit_queue.go: their order; subscription.go: which offsets are in use
//	admin.go        DescribeGroups; list.go, delete.go and inspect.go: other admin requests
//	adopt.go        finding groups with members but no coordinator; handover.go: moving groups to a new broker
//	timers.go       timeouts; silence.go: session timeouts across coordinators; restore.go: static members after a restore
//
// Files for classic groups:
//
//	join.go       JoinGroup; rebalance.go: from the first rejoin to a new generation
//	sync.go       SyncGroup, which stores the leader's assignment before any member gets it
//	members.go    Heartbeat and LeaveGroup
//	state.go      the stored format; metadata_record.go: the same state as a record of __consumer_offsets
//
// Files for consumer-type groups:
//
//	consumer.go            the group and its members; consumer_heartbeat.go: ConsumerGroupHeartbeat
//	reconcile.go           reconciliation: a member revokes partitions before it gets new partitions
//	target.go              scheduling the target; target_job.go: computing it; follow.go: changes of topics, permissions and configs
//	migrating.go           withholding a topic that is being migrated until the group has moved
//	changes.go             the ordered queue of changes to store; member_row.go: the stored format of a member
//	mixed.go, convert.go   classic members in such a group, and conversion between group types
//
// Files for share groups, whose partitions have no owners:
//
//	share.go         group creation and ShareGroupHeartbeat; share_config.go: settings
//	share_target.go  creating a partition's row before the partition is assigned; share_admin.go: reading, resetting and deleting rows
//
// Files for streams groups, whose members hold tasks instead of partitions:
//
//	streams.go            the group and its stored topology; streams_config.go: settings
//	streams_heartbeat.go  StreamsGroupHeartbeat and its statuses; streams_request.go: the request's fields
//	streams_tasks.go      which member may hold a task, and commit its offsets
//	streams_target.go     resolving the topology against the current topics; streams_assign.go: calling the assignor
//	streams_topics.go     creating internal topics; streams_endpoints.go: endpoints for interactive queries
//	streams_describe.go   StreamsGroupDescribe
//
// The exported methods of Coordinator are safe for concurrent use. The methods of a group or a member need the lock, which is never held
// during a call to the control plane.
package group
