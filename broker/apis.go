package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
)

// newAPITable lists all requests. Each entry has the versions that are handled whole, the handler, the permissions that the request
// needs (permissions.go), and how it is forwarded between brokers (api_routing.go).
func newAPITable() apiTable {
	return tableOf(
		// Connections
		syncAPI(0, 4, (*Broker).apiVersions, needs{beforeLogin: true}, servedHere),
		syncAPI(0, 1, (*Broker).saslHandshake, needs{beforeLogin: true}, servedHere),
		syncAPI(0, 2, (*Broker).saslAuthenticate, needs{beforeLogin: true}, servedHere),

		// Records
		asyncAPI(3, 13, (*Broker).produce, needs{topic: access.Write, transaction: access.Write}, servedAtLeader),
		asyncAPI(4, 18, (*Broker).fetch, needs{topic: access.Read}, servedAtLeader),
		orderedAPI(1, 11, (*Broker).listOffsets, needs{topic: access.Describe}, servedHere),
		orderedAPI(2, 4, (*Broker).offsetForLeaderEpoch, needs{topic: access.Describe, orCluster: access.ClusterAction}, servedHere),
		syncAPI(0, 2, (*Broker).deleteRecords, needs{topic: access.Delete}, servedHere),
		syncAPI(0, 5, (*Broker).initProducerID, needs{topic: access.Write, cluster: access.IdempotentWrite, transaction: access.Write},
			servedHere).producerFencedSince(4),
		syncAPI(0, 0, (*Broker).describeProducers, needs{topic: access.Read}, servedHere),

		// Topics and configs
		syncAPI(0, 13, (*Broker).metadata, needs{topic: access.Describe}, servedHere),
		syncAPI(0, 0, (*Broker).describeTopicPartitions, needs{topic: access.Describe}, servedHere),
		syncAPI(0, 7, (*Broker).createTopics, needs{topic: access.Create, orCluster: access.Create}, servedHere),
		syncAPI(0, 3, (*Broker).createPartitions, needs{topic: access.Alter}, servedHere),
		syncAPI(1, 6, (*Broker).deleteTopics, needs{topic: access.Delete, orCluster: access.Delete}, servedHere),
		syncAPI(1, 4, (*Broker).describeConfigs,
			needs{topic: access.DescribeConfigs, group: access.DescribeConfigs, cluster: access.DescribeConfigs}, servedHere),
		syncAPI(0, 1, (*Broker).incrementalAlterConfigs,
			needs{topic: access.AlterConfigs, group: access.AlterConfigs, cluster: access.AlterConfigs}, servedHere),
		syncAPI(0, 2, (*Broker).alterConfigs,
			needs{topic: access.AlterConfigs, group: access.AlterConfigs, cluster: access.AlterConfigs}, servedHere),
		syncAPI(0, 1, (*Broker).listConfigResources, needs{cluster: access.DescribeConfigs}, servedHere),

		// Groups
		syncAPI(0, 6, (*Broker).findCoordinator, needs{group: access.Describe, transaction: access.Describe}, servedHere),
		syncAPI(0, 9, (*Broker).joinGroup, needs{group: access.Read},
			toRebalance(func(r *kmsg.JoinGroupRequest) string { return r.Group })),
		syncAPI(0, 5, (*Broker).syncGroup, needs{group: access.Read},
			toRebalance(func(r *kmsg.SyncGroupRequest) string { return r.Group })),
		syncAPI(0, 4, (*Broker).heartbeat, needs{group: access.Read},
			toCoordinator(func(r *kmsg.HeartbeatRequest) string { return r.Group })),
		syncAPI(0, 5, (*Broker).leaveGroup, needs{group: access.Read},
			toCoordinator(func(r *kmsg.LeaveGroupRequest) string { return r.Group })),
		syncAPI(0, 6, (*Broker).describeGroups, needs{group: access.Describe},
			toCoordinators(
				func(r *kmsg.DescribeGroupsRequest) *[]string { return &r.Groups },
				func(r *kmsg.DescribeGroupsResponse) *[]kmsg.DescribeGroupsResponseGroup { return &r.Groups })),
		syncAPI(0, 3, (*Broker).deleteGroups, needs{group: access.Delete},
			toCoordinators(
				func(r *kmsg.DeleteGroupsRequest) *[]string { return &r.Groups },
				func(r *kmsg.DeleteGroupsResponse) *[]kmsg.DeleteGroupsResponseGroup { return &r.Groups })),
		syncAPI(0, 5, (*Broker).listGroups, needs{group: access.Describe, orCluster: access.Describe}, gatheredFromPeers),
		asyncAPI(2, 10, (*Broker).offsetCommit, needs{group: access.Read, topic: access.Read},
			toCoordinator(func(r *kmsg.OffsetCommitRequest) string { return r.Group })),
		syncAPI(1, 10, (*Broker).offsetFetch, needs{group: access.Describe, topic: access.Describe}, offsetFetchRouting),
		syncAPI(0, 0, (*Broker).offsetDelete, needs{group: access.Delete, topic: access.Read},
			toCoordinator(func(r *kmsg.OffsetDeleteRequest) string { return r.Group })),

		// Groups of the consumer protocol
		syncAPI(0, 1, (*Broker).consumerGroupHeartbeat, needs{group: access.Read, topic: access.Describe},
			toCoordinator(func(r *kmsg.ConsumerGroupHeartbeatRequest) string { return r.Group })),
		syncAPI(0, 1, (*Broker).consumerGroupDescribe, needs{group: access.Describe, topic: access.Describe},
			toCoordinators(
				func(r *kmsg.ConsumerGroupDescribeRequest) *[]string { return &r.Groups },
				func(r *kmsg.ConsumerGroupDescribeResponse) *[]kmsg.ConsumerGroupDescribeResponseGroup {
					return &r.Groups
				})),

		// Share groups
		// Share consumers are rejected behind a load balancer, so they reach their coordinator themselves.
		syncAPI(1, 1, (*Broker).shareGroupHeartbeat, needs{group: access.Read, topic: access.Describe}, servedHere),
		syncAPI(1, 1, (*Broker).shareGroupDescribe, needs{group: access.Describe, topic: access.Describe},
			toCoordinators(
				func(r *kmsg.ShareGroupDescribeRequest) *[]string { return &r.GroupIDs },
				func(r *kmsg.ShareGroupDescribeResponse) *[]kmsg.ShareGroupDescribeResponseGroup { return &r.Groups })),
		asyncAPI(1, 2, (*Broker).shareFetch, needs{group: access.Read, topic: access.Read}, servedAtLeader),
		asyncAPI(1, 2, (*Broker).shareAcknowledge, needs{group: access.Read, topic: access.Read}, servedHere),
		// It reads only stored rows, which any broker can.
		syncAPI(0, 1, (*Broker).describeShareGroupOffsets, needs{group: access.Describe, topic: access.Describe}, servedHere),
		syncAPI(0, 0, (*Broker).alterShareGroupOffsets, needs{group: access.Read, topic: access.Read},
			toCoordinator(func(r *kmsg.AlterShareGroupOffsetsRequest) string { return r.GroupID })),
		syncAPI(0, 0, (*Broker).deleteShareGroupOffsets, needs{group: access.Delete, topic: access.Read},
			toCoordinator(func(r *kmsg.DeleteShareGroupOffsetsRequest) string { return r.GroupID })),

		// Streams groups
		syncAPI(0, 1, (*Broker).streamsGroupHeartbeat, needs{group: access.Read, topic: access.Describe},
			toCoordinator(func(r *kmsg.StreamsGroupHeartbeatRequest) string { return r.Group })),
		syncAPI(0, 1, (*Broker).streamsGroupDescribe, needs{group: access.Describe, topic: access.Describe},
			toCoordinators(
				func(r *kmsg.StreamsGroupDescribeRequest) *[]string { return &r.Groups },
				func(r *kmsg.StreamsGroupDescribeResponse) *[]kmsg.StreamsGroupDescribeResponseGroup { return &r.Groups })),

		// Transactions
		syncAPI(0, 3, (*Broker).addPartitionsToTxn, needs{transaction: access.Write, topic: access.Write},
			servedHere).producerFencedSince(2),
		syncAPI(0, 4, (*Broker).addOffsetsToTxn, needs{transaction: access.Write, group: access.Read},
			servedHere).producerFencedSince(2),
		syncAPI(0, 5, (*Broker).endTxn, needs{transaction: access.Write}, servedHere).producerFencedSince(2),
		asyncAPI(0, 6, (*Broker).txnOffsetCommit, needs{transaction: access.Write, group: access.Read, topic: access.Read},
			toCoordinator(func(r *kmsg.TxnOffsetCommitRequest) string { return r.Group })),
		syncAPI(0, 0, (*Broker).describeTransactions, needs{transaction: access.Describe, topic: access.Describe}, servedHere),
		syncAPI(0, 2, (*Broker).listTransactions, needs{transaction: access.Describe}, servedHere),

		// Users, ACLs and quotas
		syncAPI(0, 0, (*Broker).describeUsers, needs{cluster: access.Describe}, servedHere),
		syncAPI(0, 0, (*Broker).alterUsers, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 3, (*Broker).describeACLs, needs{cluster: access.Describe}, servedHere),
		syncAPI(0, 3, (*Broker).createACLs, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 3, (*Broker).deleteACLs, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 1, (*Broker).alterClientQuotas, needs{cluster: access.AlterConfigs}, servedHere),
		syncAPI(0, 1, (*Broker).describeClientQuotas, needs{cluster: access.DescribeConfigs}, servedHere),

		// Delegation tokens
		syncAPI(1, 3, (*Broker).createDelegationToken, needs{noPermission: true}, servedHere),
		syncAPI(1, 2, (*Broker).renewDelegationToken, needs{noPermission: true}, servedHere),
		syncAPI(1, 2, (*Broker).expireDelegationToken, needs{noPermission: true}, servedHere),
		syncAPI(1, 3, (*Broker).describeDelegationToken, needs{noPermission: true}, servedHere),

		// The cluster
		syncAPI(0, 2, (*Broker).describeCluster, needs{noPermission: true}, servedHere),
		syncAPI(1, 5, (*Broker).describeLogDirs, needs{cluster: access.Describe}, servedHere),
		syncAPI(1, 2, (*Broker).alterReplicaLogDirs, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 2, (*Broker).describeQuorum, needs{cluster: access.Describe}, servedHere),
		syncAPI(0, 2, (*Broker).electLeaders, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 0, (*Broker).listPartitionReassignments, needs{cluster: access.Describe}, servedHere),
		syncAPI(0, 1, (*Broker).alterPartitionReassignments, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 2, (*Broker).updateFeatures, needs{cluster: access.Alter}, servedHere),
		syncAPI(0, 0, (*Broker).unregisterBroker, needs{cluster: access.Alter}, servedHere),
	)
}
