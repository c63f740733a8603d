package largecluster

import (
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The names of the probes that have a target of their own.
const (
	ApplyProbe     = "cpnode apply -f cluster.yaml"
	GroupListProbe = "cpnode group list"
)

// Probes returns all probes.
func Probes() (all []Probe) {
	for _, p := range slices.Concat(commandProbes(), uiProbes(), kafkaProbes(), catalogProbes()) {
		p.user = adminUser
		all = append(all, p)
		if p.alsoAsTeam {
			p.user = teamUser
			p.Name += ", as a team's user"
			all = append(all, p)
		}
	}
	return all
}

// Unprobed maps each reading command and each route of the web UI that has no probe to the reason.
func Unprobed() map[string]string {
	return map[string]string{
		"archive status":                  "it reads the object store instead of a node",
		"topic restored-offsets":          "it needs a restored cluster",
		"profile list":                    "it reads only a local file",
		"/ui/api/actions/create-topic":    "it needs no confirmation, and `topic create` runs the same plan",
		"/ui/api/actions/undelete-topic":  "it needs a topic in the trash, and `topic undelete` runs the same plan",
		"/ui/api/actions/alter-group":     "it needs no confirmation, and `group alter` runs the same plan",
		"/ui/api/actions/register-schema": "it cannot be repeated, and `schema check` makes the same comparison",
		"/ui/api/actions/produce":         "it cannot be repeated without changing the lag of a group",
		"/ui/api/actions/resend":          "it cannot be repeated without changing the lag of a group",
	}
}

func commandProbes() []Probe {
	return []Probe{
		commands("apply -f cluster.yaml"),
		commands("topic list").filtered(),
		commands("topic list -o json"),
		commands("topic describe $TOPIC").filtered(),
		commands("topic consume $TOPIC --offset start --exit"),
		commands("topic create scratch", "topic delete scratch --now --yes"),
		commands("topic alter $TOPIC --config max.message.bytes=100000", "topic alter $TOPIC --unset max.message.bytes"),
		commands("topic delete team-1.topic-00091 --yes", "topic undelete team-1.topic-00091"),
		commands("group list").filtered(),
		commands("group list -o json"),
		commands("group describe $GROUP").filtered(),
		commands("group describe $SHARE_GROUP"),
		commands("group config $GROUP"),
		commands("group alter $SHARE_GROUP --config share.delivery.count.limit=3"),
		commands("group reset $GROUP --to 1 --yes"),
		commands("schema list").filtered(),
		commands("schema list $SUBJECT"),
		commands("schema get $SUBJECT"),
		commands("schema check $SUBJECT schema.avsc"),
		commands("schema compatibility $SUBJECT"),
		commands("table list"),
		commands("table describe $TOPIC"),
		commands("txn list"),
		commands("txn describe $TRANSACTION"),
		commands("acl list"),
		commands("acl list --topic $TOPIC"),
		commands("acl add team --allow read --topic $TOPIC", "acl delete team --allow read --topic $TOPIC --yes"),
		commands("user list"),
		commands("token list"),
		commands("quota list"),
		commands("access status"),
		commands("cluster status"),
		commands("cluster ready"),
		commands("cost").filtered(),
		commands("migrate status"),
		commands("files list"),
		commands("purge status"),
		commands("switch status"),
	}
}

func uiProbes() []Probe {
	const topic, group = `{"topic":"$TOPIC"}`, `{"group_id":"$GROUP"}`
	const search = `{"topic":"$TOPIC","filter":"tea","limit":50,"field_bytes":1024}`
	return []Probe{
		ui("viewer", topic).filtered(),
		ui("cluster", "{}"),
		ui("cluster-health", "{}").filtered(),
		ui("client-problems", "{}").filtered(),
		ui("metrics", "{}"),
		ui("history", "{}"),
		ui("history", group).named("POST /ui/api/history of a group").filtered(),
		ui("get-overview", `{"limit":100}`).filtered(),
		ui("get-overview", `{"limit":100,"match":"0","sort":"name"}`).named("POST /ui/api/get-overview, searched and sorted").filtered(),
		ui("get-overview", `{"limit":100,"topic":"$TOPIC"}`).named("POST /ui/api/get-overview of a topic").filtered(),
		ui("get-cost", "{}").filtered(),
		ui("migration-status", "{}").filtered(),
		ui("list-topics", `{"limit":10000}`).filtered(),
		ui("describe-topic", `{"topic_name":"$TOPIC"}`).filtered(),
		ui("configs", topic),
		ui("records", search),
		ui("first-offsets", `{"topic":"$TOPIC","partitions":[0,1,2,3,4],"since":1}`),
		ui("export", search),
		ui("group-ids", "{}").filtered(),
		ui("groups", "{}").filtered(),
		ui("group", group).filtered(),
		ui("group-types", group).filtered(),
		ui("get-group-lag", group).filtered(),
		ui("check-group-config", `{"set":{"share.delivery.count.limit":"3"}}`),
		ui("list-tables", "{}").filtered(),
		ui("describe-table", `{"topic_name":"$TOPIC"}`),
		ui("table-rows", topic),
		ui("list-transactions", "{}").filtered(),
		ui("describe-transactions", `{"transactional_ids":["$TRANSACTION"]}`),
		ui("subjects", "{}").filtered(),
		ui("subject", `{"subject":"$SUBJECT"}`),
		ui("actions/list", "{}"),
		preview("alter-topic", `{"name":"$TOPIC","config":{"retention.ms":"1"}}`),
		preview("delete-topic", `{"name":"$TOPIC"}`).filtered(),
		preview("reset-group", `{"group_id":"$GROUP","to":"start"}`),
		preview("delete-group", group),
		preview("create-acls", `{"principal":"team","permission":"DENY","operations":["READ"],`+
			`"resource_type":"TOPIC","resource":"$TOPIC"}`),
		preview("delete-acl", `{"principal":"User:team","permission":"ALLOW","operation":"ALL","resource_type":"TOPIC",`+
			`"resource_name":"team-0.","pattern_type":"PREFIXED","host":"*"}`),
		httpProbe(http.MethodPost, "/v1/describe-acls", "{}"),
		get("/metrics"),
	}
}

func kafkaProbes() []Probe {
	groups := func(count int) []string { return names(count, groupName) }
	return []Probe{
		kafka("Metadata of all topics", fixed(&kmsg.MetadataRequest{})).filtered(),
		kafka("Metadata of all topics by name", ofAll(Size.topics, metadata)),
		kafka("Metadata of one topic", fixed(metadata(1))),
		kafka("DescribeTopicPartitions, one page", fixed(kmsg.NewPtrDescribeTopicPartitionsRequest())).filtered(),
		kafka("DescribeConfigs of all topics", ofAll(Size.topics, describeConfigs)),
		kafka("DescribeConfigs of one topic", fixed(describeConfigs(1))),
		kafka("ListConfigResources", fixed(&kmsg.ListConfigResourcesRequest{})),
		kafka("ListOffsets of all partitions", ofAll(Size.topics, listOffsets)),
		kafka("OffsetForLeaderEpoch of all partitions", ofAll(Size.topics, offsetForLeaderEpoch)),
		kafka("DescribeProducers of all partitions", ofAll(Size.topics, describeProducers)),
		kafka("DescribeLogDirs", fixed(&kmsg.DescribeLogDirsRequest{})),
		kafka("CreateTopics, CreatePartitions and DeleteTopics", fixed(lifeOfTopic()...)),
		kafka("IncrementalAlterConfigs and AlterConfigs", fixed(configChanges()...)),
		kafka("DeleteRecords", fixed(deleteNoRecords())),

		kafka("ListGroups", fixed(&kmsg.ListGroupsRequest{})).filtered(),
		kafka("FindCoordinator of all groups", ofAll(Size.groups, func(count int) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{CoordinatorKeys: groups(count)}
		})),
		kafka("DescribeGroups of all groups", ofAll(Size.groups, func(count int) kmsg.Request {
			return &kmsg.DescribeGroupsRequest{Groups: groups(count), IncludeAuthorizedOperations: true}
		})),
		kafka("ConsumerGroupDescribe of all groups", ofAll(Size.groups, func(count int) kmsg.Request {
			return &kmsg.ConsumerGroupDescribeRequest{Groups: groups(count)}
		}), kerr.GroupIDNotFound),
		kafka("StreamsGroupDescribe of all groups", ofAll(Size.groups, func(count int) kmsg.Request {
			return &kmsg.StreamsGroupDescribeRequest{Groups: groups(count)}
		}), kerr.GroupIDNotFound),
		kafka("OffsetFetch of all groups", ofAll(Size.groups, offsetFetch)),
		kafka("OffsetFetch of one group", fixed(offsetFetch(1))),
		kafka("ShareGroupDescribe", fixed(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{shareGroup}})),
		kafka("DescribeShareGroupOffsets", fixed(&kmsg.DescribeShareGroupOffsetsRequest{
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup}},
		})),
		kafka("AlterShareGroupOffsets, DeleteShareGroupOffsets and DeleteGroups", fixed(lifeOfShareGroup()...)),
		kafka("OffsetDelete", fixed(deleteNoOffset())),

		kafka("ListTransactions", fixed(kmsg.NewPtrListTransactionsRequest())).filtered(),
		kafka("DescribeTransactions of all ids", ofAll(Size.transactions, func(count int) kmsg.Request {
			return &kmsg.DescribeTransactionsRequest{TransactionalIDs: names(count, transactionName)}
		})),
		kafka("DescribeAcls of all resources", fixed(describeACLs(nil))),
		kafka("DescribeAcls of one topic", fixed(describeACLs(new(topicName(3))))),
		kafka("CreateAcls and DeleteAcls", fixed(lifeOfACL()...)),
		kafka("DescribeUserScramCredentials", fixed(&kmsg.DescribeUserSCRAMCredentialsRequest{})),
		kafka("AlterUserScramCredentials", fixed(changePassword())),
		kafka("DescribeClientQuotas", fixed(&kmsg.DescribeClientQuotasRequest{})),
		kafka("AlterClientQuotas", fixed(setQuota())),

		kafka("DescribeCluster", fixed(kmsg.NewPtrDescribeClusterRequest())),
		kafka("DescribeQuorum", fixed(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
		}})),
		kafka("ElectLeaders of all partitions", fixed(kmsg.NewPtrElectLeadersRequest())),
		kafka("ListPartitionReassignments", fixed(kmsg.NewPtrListPartitionReassignmentsRequest())),
		kafka("AlterPartitionReassignments", fixed(cancelReassignment()), kerr.NoReassignmentInProgress),
	}
}

// catalogProbes are those of the schema registry and of the Iceberg catalog.
func catalogProbes() []Probe {
	return []Probe{
		get("/schema-registry/subjects").filtered(),
		get("/schema-registry/subjects/$SUBJECT/versions"),
		get("/schema-registry/subjects/$SUBJECT/versions/latest").filtered(),
		get("/schema-registry/subjects/$SUBJECT/versions/1/referencedby"),
		get("/schema-registry/schemas").filtered(),
		get("/schema-registry/schemas?latestOnly=true"),
		get("/schema-registry/schemas?subjectPrefix=$SUBJECT"),
		get("/schema-registry/schemas/ids/1/versions"),
		get("/iceberg/v1/namespaces"),
		get("/iceberg/v1/namespaces/kafka/tables").filtered(),
		get("/iceberg/v1/namespaces/kafka/tables/$TABLE").filtered(),
	}
}
