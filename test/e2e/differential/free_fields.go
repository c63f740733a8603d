package main

import (
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// freeFields are further values for the fields that no generator has to keep track of. Zero is among them where it is
// not the default, since some clients leave it there.
var freeFields = map[string][]any{
	"Produce.TimeoutMillis": {0, -1, math.MaxInt32},

	"Fetch.ClusterID":                            {new("another"), new("")},
	"Fetch.MaxWaitMillis":                        {5, -1},
	"Fetch.MinBytes":                             {1, -1, math.MaxInt32},
	"Fetch.Rack":                                 {"zone"},
	"Fetch.ReplicaID":                            {debuggingConsumer},
	"Fetch.ReplicaState.ID":                      {debuggingConsumer},
	"Fetch.ReplicaState.Epoch":                   {0, 7},
	"Fetch.Topics.Partitions.HighWatermark":      {0, -1, 3},
	"Fetch.Topics.Partitions.LogStartOffset":     {0, 3},
	"Fetch.Topics.Partitions.ReplicaDirectoryID": {[16]byte{1}},

	"ListOffsets.TimeoutMillis":      {0, -1},
	"OffsetForLeaderEpoch.ReplicaID": {0, debuggingConsumer},
	"DeleteRecords.TimeoutMillis":    {0, math.MaxInt32},

	"JoinGroup.Reason":                 {new(""), new("a reason")},
	"JoinGroup.RebalanceTimeoutMillis": {math.MaxInt32},
	"LeaveGroup.Members.Reason":        {new(""), new("a reason")},
	"SyncGroup.ProtocolType":           {(*string)(nil), (*string)(nil), new("connect")},
	"OffsetCommit.RetentionTimeMillis": {43_200_000, 86_400_000}, // Kafka would expire offsets with 0, at some time

	"Metadata.IncludeClusterAuthorizedOperations": {true},
	"DescribeCluster.IncludeFencedBrokers":        {true},
	"DescribeConfigs.IncludeDocumentation":        {true},

	// With a short timeout, Kafka's controller may or may not have finished when it responds.
	"CreateTopics.TimeoutMillis":               {math.MaxInt32},
	"DeleteTopics.TimeoutMillis":               {math.MaxInt32},
	"CreatePartitions.TimeoutMillis":           {math.MaxInt32},
	"ElectLeaders.TimeoutMillis":               {math.MaxInt32},
	"AlterPartitionAssignments.TimeoutMillis":  {math.MaxInt32},
	"ListPartitionReassignments.TimeoutMillis": {math.MaxInt32},
	"UpdateFeatures.TimeoutMillis":             {math.MaxInt32},

	"AlterPartitionAssignments.AllowReplicationFactorChange": {false},

	"UpdateFeatures.ValidateOnly":                   {true},
	"UpdateFeatures.FeatureUpdates.Feature":         {"nor.this.one"},
	"UpdateFeatures.FeatureUpdates.MaxVersionLevel": {2, -1},
	"UpdateFeatures.FeatureUpdates.AllowDowngrade":  {true},
	"UpdateFeatures.FeatureUpdates.UpgradeType":     {2, 3},
	"UnregisterBroker.BrokerID":                     {0, -1},

	"DescribeQuorum.Topics.Partitions.Partition": {1},

	"SASLHandshake.Mechanism":        {"SCRAM-SHA-512", ""},
	"SASLAuthenticate.SASLAuthBytes": {[]byte{}},

	"AlterUserSCRAMCredentials.Deletions.Mechanism":       {0, 2},
	"AlterUserSCRAMCredentials.Upsertions.Salt":           {[]byte("a salt of twenty-six bytes")},
	"AlterUserSCRAMCredentials.Upsertions.SaltedPassword": {[]byte("another password of the 32 bytes")},

	"CreateACLs.Creations.ResourceType": {kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourceTypeCluster},

	"CreateACLs.Creations.Host":                {"192.0.2.1"},
	"CreateACLs.Creations.ResourcePatternType": {kmsg.ACLResourcePatternTypePrefixed},
	"CreateACLs.Creations.PermissionType":      {kmsg.ACLPermissionTypeDeny},
	"DescribeACLs.Host":                        {new("*"), new("192.0.2.1"), new("")},
	"DescribeACLs.ResourceType":                {kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup},
	"DescribeACLs.ResourcePatternType":         {kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypePrefixed},
	"DescribeACLs.PermissionType":              {kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny},
	"DeleteACLs.Filters.Host":                  {new("*"), new("192.0.2.1"), new("")},
	"DeleteACLs.Filters.ResourceType":          {kmsg.ACLResourceTypeAny, kmsg.ACLResourceTypeGroup},
	"DeleteACLs.Filters.ResourcePatternType":   {kmsg.ACLResourcePatternTypeMatch, kmsg.ACLResourcePatternTypeLiteral},
	"DeleteACLs.Filters.PermissionType":        {kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny},
}

// taggedSince has the first versions of tagged fields. kmsg also writes them into earlier ones, which Kafka rejects.
var taggedSince = map[string]int16{
	"Fetch.ReplicaState.ID": 15, "Fetch.ReplicaState.Epoch": 15,
	"Fetch.Topics.Partitions.ReplicaDirectoryID": 17, "Fetch.Topics.Partitions.HighWatermark": 18,
}

// debuggingConsumer is the replica id of a tool that may read from any replica.
const debuggingConsumer = -2

// varyFreeFields gives each free field one of its values, one time in four.
func (g *generator) varyFreeFields(r kmsg.Request) {
	walkFields(kmsg.NameForKey(r.Key()), reflect.ValueOf(r), func(path string, v reflect.Value) {
		if values := freeFields[path]; len(values) > 0 && g.IntN(4) == 0 && g.version >= taggedSince[path] {
			v.Set(reflect.ValueOf(pick(g, values...)).Convert(v.Type()))
		}
	})
}

// walkFields visits the fields of a message that are not messages themselves, with paths such as Fetch.Topics.Topic.
func walkFields(path string, v reflect.Value, visit func(string, reflect.Value)) {
	t := v.Type()
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	switch {
	case t.Kind() != reflect.Struct:
		visit(path, v)
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			walkFields(path, v.Index(i), visit)
		}
	case v.Kind() == reflect.Struct || !v.IsNil():
		for i := range t.NumField() {
			if name := t.Field(i).Name; name != "Version" && name != "UnknownTags" {
				walkFields(path+"."+name, reflect.Indirect(v).Field(i), visit)
			}
		}
	}
}
