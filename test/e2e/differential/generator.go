package main

import (
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type subject int

const (
	plain subject = iota
	aboutGroups
	changesConsumer
	aboutTransactions
	changesMetadata
	endsConnection
)

// kind says how the requests of one API are drawn, and how many of each version.
type kind struct {
	times int
	about subject
	draw  func(*generator) kmsg.Request
}

var kinds = map[kmsg.Key]kind{
	kmsg.Produce:              {8, plain, (*generator).produce},
	kmsg.Fetch:                {4, plain, (*generator).fetch},
	kmsg.ListOffsets:          {4, plain, (*generator).listOffsets},
	kmsg.OffsetForLeaderEpoch: {3, plain, (*generator).offsetForLeaderEpoch},
	kmsg.DeleteRecords:        {3, plain, (*generator).deleteRecords},
	kmsg.InitProducerID:       {2, plain, (*generator).initProducerID},
	kmsg.DescribeProducers:    {4, plain, (*generator).describeProducers},
	kmsg.DescribeLogDirs:      {1, plain, (*generator).describeLogDirs},

	kmsg.FindCoordinator: {1, aboutGroups, (*generator).findCoordinator},
	kmsg.JoinGroup:       {4, aboutGroups, (*generator).joinGroup},
	kmsg.SyncGroup:       {5, aboutGroups, (*generator).syncGroup},
	kmsg.Heartbeat:       {3, aboutGroups, (*generator).heartbeat},
	kmsg.LeaveGroup:      {2, aboutGroups, (*generator).leaveGroup},
	kmsg.OffsetCommit:    {4, aboutGroups, (*generator).offsetCommit},
	kmsg.OffsetFetch:     {3, aboutGroups, (*generator).offsetFetch},
	kmsg.OffsetDelete:    {6, aboutGroups, (*generator).offsetDelete},
	kmsg.DescribeGroups:  {2, aboutGroups, (*generator).describeGroups},
	kmsg.ListGroups:      {2, aboutGroups, (*generator).listGroups},
	kmsg.DeleteGroups:    {2, aboutGroups, (*generator).deleteGroups},

	kmsg.ConsumerGroupHeartbeat: {30, changesConsumer, (*generator).consumerGroupHeartbeat},
	kmsg.ConsumerGroupDescribe:  {15, aboutGroups, (*generator).consumerGroupDescribe},

	kmsg.Metadata:                {2, plain, (*generator).metadata},
	kmsg.DescribeTopicPartitions: {5, plain, (*generator).describeTopicPartitions},
	kmsg.CreateTopics:            {5, changesMetadata, (*generator).createTopics},
	kmsg.DeleteTopics:            {1, changesMetadata, (*generator).deleteTopics},
	kmsg.CreatePartitions:        {3, changesMetadata, (*generator).createPartitions},
	kmsg.DescribeConfigs:         {4, plain, (*generator).describeConfigs},
	kmsg.AlterConfigs:            {4, changesMetadata, (*generator).alterConfigs},
	kmsg.IncrementalAlterConfigs: {15, changesMetadata, (*generator).incrementalAlterConfigs},
	kmsg.ListConfigResources:     {2, plain, (*generator).listConfigResources},

	kmsg.ApiVersions:                  {2, endsConnection, (*generator).apiVersions},
	kmsg.DescribeCluster:              {2, plain, (*generator).describeCluster},
	kmsg.DescribeQuorum:               {1, plain, (*generator).describeQuorum},
	kmsg.ElectLeaders:                 {2, plain, (*generator).electLeaders},
	kmsg.ListPartitionReassignments:   {1, plain, (*generator).listReassignments},
	kmsg.AlterPartitionAssignments:    {2, plain, (*generator).alterReassignments},
	kmsg.UpdateFeatures:               {1, plain, (*generator).updateFeatures},
	kmsg.UnregisterBroker:             {1, plain, (*generator).unregisterBroker},
	kmsg.AlterReplicaLogDirs:          {1, plain, (*generator).alterReplicaLogDirs},
	kmsg.CreateDelegationToken:        {1, plain, (*generator).createDelegationToken},
	kmsg.RenewDelegationToken:         {1, plain, (*generator).renewDelegationToken},
	kmsg.ExpireDelegationToken:        {1, plain, (*generator).expireDelegationToken},
	kmsg.DescribeDelegationToken:      {1, plain, (*generator).describeDelegationToken},
	kmsg.DescribeClientQuotas:         {3, plain, (*generator).describeQuotas},
	kmsg.AlterClientQuotas:            {3, changesMetadata, (*generator).alterQuotas},
	kmsg.SASLHandshake:                {1, endsConnection, (*generator).saslHandshake},
	kmsg.SASLAuthenticate:             {1, endsConnection, (*generator).saslAuthenticate},
	kmsg.CreateACLs:                   {2, changesMetadata, (*generator).createACLs},
	kmsg.DescribeACLs:                 {2, plain, (*generator).describeACLs},
	kmsg.DeleteACLs:                   {1, changesMetadata, (*generator).deleteACLs},
	kmsg.AlterUserSCRAMCredentials:    {4, changesMetadata, (*generator).alterUsers},
	kmsg.DescribeUserSCRAMCredentials: {3, plain, (*generator).describeUsers},
}

// generator draws one request. It must draw the same numbers on both sides, whatever it knows of its own.
type generator struct {
	*rand.Rand
	*side
	version int16
	learn   func(kmsg.Response) // takes ids from the response; may be nil
}

func pick[T any](g *generator, values ...T) T { return values[g.IntN(len(values))] }

// mostly is the usual value, and one time in eight an odd one.
func mostly[T any](g *generator, usual T, odd ...T) T {
	if other := pick(g, odd...); g.IntN(8) == 0 {
		return other
	}
	return usual
}

// some is one to three values.
func some[T any](g *generator, draw func() T) (values []T) {
	for range pick(g, 1, 1, 2, 3) {
		values = append(values, draw())
	}
	return values
}

// distinct is some with no two of one key. Kafka's answer to a repeated partition or key often depends on a hash order.
func distinct[T any, K comparable](g *generator, key func() K, draw func(K) T) (values []T) {
	seen := map[K]bool{}
	for _, k := range some(g, key) {
		if !seen[k] {
			seen[k] = true
			values = append(values, draw(k))
		}
	}
	return values
}

func (g *generator) dataTopic() string {
	return g.prefix + mostly(g, pick(g, "plain", "plain", "appended", "limited", "zstd", "uncompressed"), "missing")
}

// adminTopic is one that comes, changes and goes.
func (g *generator) adminTopic() string {
	return mostly(g, g.prefix+pick(g, "a", "b", "c"), g.prefix+"no/name", "", "..")
}

func (g *generator) anyTopic() string { return pick(g, g.dataTopic(), g.adminTopic()) }

func (g *generator) partition() int32 { return mostly(g, g.Int32N(dataPartitions), 99, -1) }

func (g *generator) partitions() []int32 {
	return distinct(g, g.partition, func(p int32) int32 { return p })
}

// id is one that no topic has if the topic was never there.
func (g *generator) id(topic string) [16]byte {
	if id, ok := g.topicIDs[topic]; ok {
		return id
	}
	return [16]byte{0: 7, 15: 7}
}
