package largecluster

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file builds the Kafka requests of the probes. A parameter topics or groups selects that many, from the first.

func metadata(topics int) kmsg.Request {
	request := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}
	for i := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(topicName(i))})
	}
	return request
}

func describeConfigs(topics int) kmsg.Request {
	request := &kmsg.DescribeConfigsRequest{}
	for i := range topics {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topicName(i)})
	}
	return request
}

// eachPartition returns one item for each partition of a topic.
func eachPartition[Item any](item func(partition int32) Item) (all []Item) {
	for p := range int32(partitionsPerTopic) {
		all = append(all, item(p))
	}
	return all
}

func listOffsets(topics int) kmsg.Request {
	ends := eachPartition(func(p int32) kmsg.ListOffsetsRequestTopicPartition {
		return kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1}
	})
	request := kmsg.NewPtrListOffsetsRequest()
	for i := range topics {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: topicName(i), Partitions: ends})
	}
	return request
}

func offsetForLeaderEpoch(topics int) kmsg.Request {
	epochs := eachPartition(func(p int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
		return kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1}
	})
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	for i := range topics {
		request.Topics = append(request.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topicName(i), Partitions: epochs})
	}
	return request
}

func describeProducers(topics int) kmsg.Request {
	partitions := eachPartition(func(p int32) int32 { return p })
	request := &kmsg.DescribeProducersRequest{}
	for i := range topics {
		request.Topics = append(request.Topics, kmsg.DescribeProducersRequestTopic{Topic: topicName(i), Partitions: partitions})
	}
	return request
}

func offsetFetch(groups int) kmsg.Request {
	request := &kmsg.OffsetFetchRequest{}
	for i := range groups {
		request.Groups = append(request.Groups, kmsg.OffsetFetchRequestGroup{Group: groupName(i), MemberEpoch: -1})
	}
	return request
}

const timeoutMillis = 30_000

func lifeOfTopic() []kmsg.Request {
	const name = "scratch-of-kafka"
	return []kmsg.Request{
		&kmsg.CreateTopicsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: name, NumPartitions: 1, ReplicationFactor: -1},
		}},
		&kmsg.CreatePartitionsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 2}}},
		&kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new(name)}}},
	}
}

// configChanges sets a key of a topic without a table, and then restores the topic's config.
func configChanges() []kmsg.Request {
	name := topicName(92)
	return []kmsg.Request{
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.message.bytes", Value: new("100000")}},
		}}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new(retentionMs)}},
		}}},
	}
}

func deleteNoRecords() kmsg.Request {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: topicName(0), Partitions: make([]kmsg.DeleteRecordsRequestTopicPartition, 1)},
	}}
}

func deleteNoOffset() kmsg.Request {
	return &kmsg.OffsetDeleteRequest{Group: groupName(0), Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: topicName(1), Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)},
	}}
}

func lifeOfShareGroup() []kmsg.Request {
	const id = "scratch"
	return []kmsg.Request{
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topicName(0), Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
		}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topicName(0)}}},
		&kmsg.DeleteGroupsRequest{Groups: []string{id}},
	}
}

// describeACLs requests the ACLs that apply to a resource, or all ACLs if its name is nil.
func describeACLs(name *string) kmsg.Request {
	return &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeMatch,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

func lifeOfACL() []kmsg.Request {
	acl := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "scratch", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + teamUser, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	filter := kmsg.DeleteACLsRequestFilter{
		ResourceType: acl.ResourceType, ResourceName: &acl.ResourceName, ResourcePatternType: acl.ResourcePatternType,
		Principal: &acl.Principal, Host: &acl.Host, Operation: acl.Operation, PermissionType: acl.PermissionType,
	}
	return []kmsg.Request{
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{acl}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}},
	}
}

// changePassword concerns a user who never logs in.
func changePassword() kmsg.Request {
	const sha256 = 1
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: serviceName(0), Mechanism: sha256, Iterations: 4096, Salt: make([]byte, 16), SaltedPassword: make([]byte, 32)},
	}}
}

func setQuota() kmsg.Request {
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(serviceName(0))}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1 << 20}},
	}}}
}

func cancelReassignment() kmsg.Request {
	return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: timeoutMillis, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topicName(0), Partitions: make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 1)},
	}}
}
