package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
)

// served is a line of the table: which versions of a request are answered, to whom, and by what. The
// returned function waits for the answer; it is called once, after those of earlier requests.
type served struct {
	key      int16
	name     string
	min, max int16
	needs    needs
	handle   func(*Broker, context.Context, *call) func() kmsg.Response
}

// apiVersionsKey is the request that every client begins with.
const apiVersionsKey = 18

// apiTable has the requests that are answered, by their API key.
type apiTable map[int16]served

// newAPITable lists all requests, in the versions that are handled whole. It is a function because handlers read the
// table, which would make the initialization of a package variable cyclic.
func newAPITable() apiTable {
	return tableOf(
		// Connections
		answered(0, 4, needs{nothing: true}, (*Broker).apiVersions),
		answered(0, 1, needs{nothing: true}, (*Broker).saslHandshake),
		answered(0, 2, needs{nothing: true}, (*Broker).saslAuthenticate),

		// Records
		serve(3, 13, needs{topic: access.Write, transaction: access.Write}, (*Broker).produce),
		serve(4, 18, needs{topic: access.Read}, (*Broker).fetch),
		answered(1, 11, needs{topic: access.Describe}, (*Broker).listOffsets),
		answered(2, 4, needs{topic: access.Describe, orCluster: access.ClusterAction}, (*Broker).offsetForLeaderEpoch),
		answered(0, 2, needs{topic: access.Delete}, (*Broker).deleteRecords),
		answered(0, 5, needs{topic: access.Write, cluster: access.IdempotentWrite, transaction: access.Write}, (*Broker).initProducerID),
		answered(0, 0, needs{topic: access.Read}, (*Broker).describeProducers),

		// Topics and configs
		answered(0, 13, needs{topic: access.Describe}, (*Broker).metadata),
		answered(0, 0, needs{topic: access.Describe}, (*Broker).describeTopicPartitions),
		answered(0, 7, needs{topic: access.Create, orCluster: access.Create}, (*Broker).createTopics),
		answered(0, 3, needs{topic: access.Alter}, (*Broker).createPartitions),
		answered(1, 6, needs{topic: access.Delete, orCluster: access.Delete}, (*Broker).deleteTopics),
		answered(1, 4, needs{topic: access.DescribeConfigs, group: access.DescribeConfigs, cluster: access.DescribeConfigs},
			(*Broker).describeConfigs),
		answered(0, 1, needs{topic: access.AlterConfigs, group: access.AlterConfigs, cluster: access.AlterConfigs},
			(*Broker).incrementalAlterConfigs),
		answered(0, 2, needs{topic: access.AlterConfigs, group: access.AlterConfigs, cluster: access.AlterConfigs}, (*Broker).alterConfigs),
		answered(0, 1, needs{cluster: access.DescribeConfigs}, (*Broker).listConfigResources),

		// Groups
		answered(0, 6, needs{group: access.Describe, transaction: access.Describe}, (*Broker).findCoordinator),
		answered(0, 9, needs{group: access.Read}, (*Broker).joinGroup),
		answered(0, 5, needs{group: access.Read}, (*Broker).syncGroup),
		answered(0, 4, needs{group: access.Read}, (*Broker).heartbeat),
		answered(0, 5, needs{group: access.Read}, (*Broker).leaveGroup),
		answered(0, 6, needs{group: access.Describe}, (*Broker).describeGroups),
		answered(0, 2, needs{group: access.Delete}, (*Broker).deleteGroups),
		answered(0, 5, needs{group: access.Describe, orCluster: access.Describe}, (*Broker).listGroups),
		answered(0, 1, needs{group: access.Read, topic: access.Describe}, (*Broker).consumerGroupHeartbeat),
		answered(0, 1, needs{group: access.Describe, topic: access.Describe}, (*Broker).consumerGroupDescribe),
		serve(2, 10, needs{group: access.Read, topic: access.Read}, (*Broker).offsetCommit),
		answered(1, 10, needs{group: access.Describe, topic: access.Describe}, (*Broker).offsetFetch),
		answered(0, 0, needs{group: access.Delete, topic: access.Read}, (*Broker).offsetDelete),

		// Transactions
		answered(0, 3, needs{transaction: access.Write, topic: access.Write}, (*Broker).addPartitionsToTxn),
		answered(0, 4, needs{transaction: access.Write, group: access.Read}, (*Broker).addOffsetsToTxn),
		answered(0, 5, needs{transaction: access.Write}, (*Broker).endTxn),
		serve(0, 6, needs{transaction: access.Write, group: access.Read, topic: access.Read}, (*Broker).txnOffsetCommit),
		answered(0, 0, needs{transaction: access.Describe, topic: access.Describe}, (*Broker).describeTransactions),
		answered(0, 2, needs{transaction: access.Describe}, (*Broker).listTransactions),

		// Users, ACLs and quotas
		answered(0, 0, needs{cluster: access.Describe}, (*Broker).describeUsers),
		answered(0, 0, needs{cluster: access.Alter}, (*Broker).alterUsers),
		answered(0, 3, needs{cluster: access.Describe}, (*Broker).describeACLs),
		answered(0, 3, needs{cluster: access.Alter}, (*Broker).createACLs),
		answered(0, 3, needs{cluster: access.Alter}, (*Broker).deleteACLs),
		answered(0, 1, needs{cluster: access.AlterConfigs}, (*Broker).alterClientQuotas),
		answered(0, 1, needs{cluster: access.DescribeConfigs}, (*Broker).describeClientQuotas),

		// The cluster
		answered(0, 2, needs{noRight: true}, (*Broker).describeCluster),
		answered(1, 4, needs{cluster: access.Describe}, (*Broker).describeLogDirs),
		answered(0, 2, needs{cluster: access.Describe}, (*Broker).describeQuorum),
		answered(0, 2, needs{cluster: access.Alter}, (*Broker).electLeaders),
		answered(0, 0, needs{cluster: access.Describe}, (*Broker).listPartitionReassignments),
		answered(0, 1, needs{cluster: access.Alter}, (*Broker).alterPartitionReassignments),
		answered(0, 2, needs{cluster: access.Alter}, (*Broker).updateFeatures),
		answered(0, 0, needs{cluster: access.Alter}, (*Broker).unregisterBroker),
	)
}

// tableOf panics on a mistake in the table, so that no broker starts with one.
func tableOf(lines ...served) apiTable {
	table := apiTable{}
	for _, line := range lines {
		if line.needs == (needs{}) {
			panic("broker: the table does not say what " + line.name + " needs")
		}
		if _, twice := table[line.key]; twice {
			panic("broker: the table has " + line.name + " twice")
		}
		table[line.key] = line
	}
	return table
}

// serve is the line of a handler whose answer may come later than its return.
func serve[R kmsg.Request](low, high int16, n needs, handle func(*Broker, context.Context, *call, R) func() kmsg.Response) served {
	var r R
	return served{r.Key(), kmsg.NameForKey(r.Key()), low, high, n, func(b *Broker, ctx context.Context, c *call) func() kmsg.Response {
		return handle(b, ctx, c, c.Request.(R))
	}}
}

// answered is the line of a handler that returns its answer.
func answered[R kmsg.Request, A kmsg.Response](low, high int16, n needs, handle func(*Broker, context.Context, *call, R) A) served {
	return serve(low, high, n, func(b *Broker, ctx context.Context, c *call, r R) func() kmsg.Response {
		return now(handle(b, ctx, c, r))
	})
}

// now is an answer that is there.
func now(r kmsg.Response) func() kmsg.Response { return func() kmsg.Response { return r } }

// text is a string of a request that may be null.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
