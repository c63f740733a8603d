package main

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (g *generator) apiVersions() kmsg.Request {
	return &kmsg.ApiVersionsRequest{ClientSoftwareName: pick(g, "a-client.1", "a client", ""), ClientSoftwareVersion: mostly(g, "1.0", "1.")}
}

func (g *generator) describeCluster() kmsg.Request {
	return &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: pick(g, true, false), EndpointType: pick[int8](g, 1, 1, 2, 3)}
}

func describeQuorumOf(topic string) kmsg.Request {
	return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
}

func (g *generator) describeQuorum() kmsg.Request {
	g.learn = func(response kmsg.Response) {
		for _, t := range response.(*kmsg.DescribeQuorumResponse).Topics { // each log has numbers of its own
			p := &t.Partitions[0]
			p.LeaderEpoch, p.HighWatermark = min(p.LeaderEpoch, 1), min(p.HighWatermark, 1)
		}
	}
	return describeQuorumOf(pick(g, "__cluster_metadata", "__cluster_metadata", "other"))
}

func (g *generator) electLeaders() kmsg.Request {
	return &kmsg.ElectLeadersRequest{ElectionType: pick[int8](g, 0, 1), TimeoutMillis: 30_000, Topics: distinct(g, g.dataTopic, func(topic string) kmsg.ElectLeadersRequestTopic {
		return kmsg.ElectLeadersRequestTopic{Topic: topic, Partitions: g.partitions()}
	})}
}

func (g *generator) listReassignments() kmsg.Request {
	r := kmsg.NewPtrListPartitionReassignmentsRequest()
	r.Topics = pick(g, nil, []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: g.dataTopic(), Partitions: g.partitions()}})
	return r
}

func (g *generator) alterReassignments() kmsg.Request {
	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: g.dataTopic(),
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: g.partition(), Replicas: pick(g, nil, []int32{77})}}}}
	return r
}

func (g *generator) updateFeatures() kmsg.Request {
	return &kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "no.such.feature", MaxVersionLevel: 1, UpgradeType: 1}}}
}

func (g *generator) unregisterBroker() kmsg.Request {
	return &kmsg.UnregisterBrokerRequest{BrokerID: 77}
}

// describeQuotas compares the entries of this sequence, in the order of their entities.
func (g *generator) describeQuotas() kmsg.Request {
	type entry = kmsg.DescribeClientQuotasResponseEntry
	entity := func(e entry) string { return *e.Entity[0].Name + " " + e.Entity[0].Type }
	g.learn = func(response kmsg.Response) {
		a := response.(*kmsg.DescribeClientQuotasResponse)
		a.Entries = slices.DeleteFunc(a.Entries, func(e entry) bool { return !strings.HasPrefix(entity(e), g.prefix) })
		slices.SortFunc(a.Entries, func(x, y entry) int { return strings.Compare(entity(x), entity(y)) })
	}
	return &kmsg.DescribeClientQuotasRequest{Strict: pick(g, true, false), Components: some(g, func() kmsg.DescribeClientQuotasRequestComponent {
		return kmsg.DescribeClientQuotasRequestComponent{EntityType: pick(g, "user", "client-id", "ip"),
			MatchType: pick[kmsg.QuotasMatchType](g, 0, 1, 2), Match: pick(g, nil, new(g.user()))}
	})}
}

// alterQuotas only validates a default quota, which would throttle the other requests.
func (g *generator) alterQuotas() kmsg.Request {
	name := pick(g, nil, new(g.user()), new(g.user()))
	return &kmsg.AlterClientQuotasRequest{ValidateOnly: g.IntN(4) == 0 || name == nil, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: pick(g, "user", "client-id", "other"), Name: name}},
		Ops: some(g, func() kmsg.AlterClientQuotasRequestEntryOp {
			return kmsg.AlterClientQuotasRequestEntryOp{Key: pick(g, "producer_byte_rate", "consumer_byte_rate", "other"),
				Value: pick(g, 1000, 1000, 0, -1, 1.5), Remove: g.IntN(4) == 0}
		})}}}
}

// saslHandshake comes too late: the connection has been used.
func (g *generator) saslHandshake() kmsg.Request {
	_, _ = g.ask(&kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}}) // a failure shows with the next request
	return &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
}

func (g *generator) saslAuthenticate() kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("x")}
}

func (g *generator) user() string { return g.prefix + pick(g, "ada", "bob") }

// guarded is the resource of the ACLs, or a name that has it as a prefix.
func (g *generator) guarded() string { return g.prefix + pick(g, "guarded", "guarded", "guarded-too") }

func (g *generator) createACLs() kmsg.Request {
	return &kmsg.CreateACLsRequest{Creations: some(g, func() kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: mostly(g, g.prefix+"guarded", ""),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: mostly(g, "User:"+g.user(), "nobody"), Host: "*",
			Operation: pick(g, kmsg.ACLOperationRead, kmsg.ACLOperationWrite), PermissionType: kmsg.ACLPermissionTypeAllow}
	})}
}

func (g *generator) describeACLs() kmsg.Request {
	return &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourceName: new(g.guarded()),
		ResourcePatternType: kmsg.ACLResourcePatternTypeMatch,
		Principal:           pick(g, nil, new("User:"+g.user())),
		Operation:           pick(g, kmsg.ACLOperationAny, kmsg.ACLOperationRead), PermissionType: kmsg.ACLPermissionTypeAny}
}

func (g *generator) deleteACLs() kmsg.Request {
	return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeTopic, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		ResourceName: pick(g, nil, new(g.guarded())), Principal: new("User:" + g.user()),
		Operation: pick(g, kmsg.ACLOperationAny, kmsg.ACLOperationRead), PermissionType: kmsg.ACLPermissionTypeAny}}}
}

func (g *generator) alterUsers() kmsg.Request {
	if g.IntN(3) == 0 {
		return &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: g.user(), Mechanism: 1}}}
	}
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: g.user(), Mechanism: mostly[int8](g, 1, 9),
		Iterations: mostly[int32](g, 4096, 1), Salt: []byte("sixteen bytes..."), SaltedPassword: make([]byte, 32)}}}
}

func (g *generator) describeUsers() kmsg.Request {
	return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: some(g, func() kmsg.DescribeUserSCRAMCredentialsRequestUser {
		return kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: g.user()}
	})}
}
