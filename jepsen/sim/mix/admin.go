package mix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/must"
)

// chore is some requests of an administrator, with a check of their responses. All that it creates gets the name, which is new each time.
type chore func(a *actor, ctx context.Context, name string)

var chores = []chore{
	(*actor).describeCluster, (*actor).describeLogs, (*actor).configureTopic, (*actor).configureGroup, (*actor).describeGroups,
	(*actor).deleteGroup, (*actor).resetShareGroup, (*actor).describeTransactions, (*actor).limitClient, (*actor).authorizeUser,
}

// administer does chores beside the other clients. Under faults they may fail; afterwards each must succeed.
func (a *actor) administer(ctx context.Context) {
	do := func(c chore) func(context.Context) {
		return func(ctx context.Context) { c(a, ctx, fmt.Sprint("chore-", a.random.Uint32())) }
	}
	for a.goesOn(700 * time.Millisecond) {
		_ = attempt(ctx, do(oneOf(a.random, chores...)))
	}
	// A client sends some of its requests to each seed broker in turn, so a long chore would always meet one that has left for good.
	client, closeClient := a.connect(kgo.RequestRetries(0), kgo.SeedBrokers(a.site.nodeAddrs()...))
	defer closeClient()
	a.admin = kadm.NewClient(client)
	for i, c := range chores {
		insist(ctx, fmt.Sprint("chore ", i), do(c))
	}
	a.observer.Reach(completedTour)
}

// eventually allows for the two seconds in which a change reaches all brokers.
func eventually(ctx context.Context, check func()) {
	for range 8 {
		if must.Try(check) == nil {
			return
		}
		must.Sleep(ctx, retryPause)
	}
	check()
}

func (a *actor) describeCluster(ctx context.Context, _ string) {
	metadata := must.Get(a.admin.Metadata(ctx))
	described := must.Get(kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, a.direct))
	must.Hold(described.ClusterID == metadata.Cluster, "the cluster has the ids %s and %s", described.ClusterID, metadata.Cluster)
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	quorum := must.Get(request.RequestWith(ctx, a.direct))
	must.Hold(len(quorum.Topics) == 1 && len(quorum.Topics[0].Partitions[0].CurrentVoters) == len(a.site.Endpoints), "%+v", quorum)
	configs := must.Get(a.admin.DescribeBrokerConfigs(ctx, oneOf(a.random, metadata.Brokers...).NodeID))
	must.Hold(valueOf(configs[0], "auto.create.topics.enable") == "false", "a broker has the configs %+v", configs)
}

func valueOf(configs kadm.ResourceConfig, key string) string {
	must.Do(configs.Err)
	for _, c := range configs.Configs {
		if c.Key == key {
			return c.MaybeValue()
		}
	}
	return ""
}

func (a *actor) describeLogs(ctx context.Context, _ string) {
	t := oneOf(a.random, a.shared...)
	set := kadm.TopicsSet{t.Name: {0: {}}}
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	request.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: t.Name}}
	least := int(t.partitions.Load())
	described := must.Get(request.RequestWith(ctx, a.direct)).Topics[0]
	must.Hold(described.TopicID == t.id && len(described.Partitions) >= least, "%s is described as %+v", t.Name, described)
	var sizes int
	for _, dirs := range must.Get(a.admin.DescribeAllLogDirs(ctx, nil)) {
		if _, found := dirs.LookupPartition(t.Name, 0); found {
			sizes++
		}
	}
	must.Hold(sizes > 0, "no broker has a size for %s", t.Name)
	producers := must.Get(a.admin.DescribeProducers(ctx, set))[t.Name].Partitions[0]
	must.Hold(producers.Err == nil && len(producers.ActiveProducers) > 0, "%s has the producers %+v", t.Name, producers)
	moving := must.Get(a.admin.ListPartitionReassignments(ctx, set))
	must.Hold(len(moving) == 0, "partitions are being reassigned: %+v", moving)
	elected := must.Get(a.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, set))[t.Name][0]
	must.Hold(errors.Is(elected.Err, kerr.ElectionNotNeeded), "an election has the result %+v", elected)
}

// configureTopic changes one config, which must leave the others, and then replaces all.
func (a *actor) configureTopic(ctx context.Context, name string) {
	must.Get(a.admin.CreateTopic(ctx, 2, -1, map[string]*string{"retention.ms": new("86400000")}, name))
	expect := func(retention, maxBytes string) {
		eventually(ctx, func() {
			configs := must.Get(a.admin.DescribeTopicConfigs(ctx, name))[0]
			must.Hold(valueOf(configs, "retention.ms") == retention && valueOf(configs, "max.message.bytes") == maxBytes, "%+v", configs)
		})
	}
	limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2000")}}
	must.Do(must.Get(a.admin.AlterTopicConfigs(ctx, limit, name))[0].Err)
	expect("86400000", "2000")
	producer, closeProducer := a.connect(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(requestTimeout),
		kgo.AllowIdempotentProduceCancellation())
	defer closeProducer()
	eventually(ctx, func() {
		err := producer.ProduceSync(ctx, &kgo.Record{Topic: name, Value: make([]byte, 3000)}).FirstErr()
		must.Hold(errors.Is(err, kerr.MessageTooLarge), "a record above the limit has the result %v", err)
	})
	whole := append(limit, kadm.AlterConfig{Name: "retention.ms", Value: new("-1")})
	must.Do(must.Get(a.admin.AlterTopicConfigsState(ctx, whole, name))[0].Err)
	expect("-1", "2000")
	listed := must.Get(a.admin.ListConfigResources(ctx))
	must.Hold(slices.ContainsFunc(listed.Resources, func(r kadm.ConfigResource) bool { return r.Name == name }), "%s has no configs", name)
	must.Do(must.Get(a.admin.DeleteTopic(ctx, name)).Err)
}

func (a *actor) describeTransactions(ctx context.Context, name string) {
	producer, closeProducer := a.connect(kgo.TransactionalID(name), kgo.TransactionTimeout(transactionTimeout))
	defer closeProducer()
	id, _, err := producer.ProducerID(ctx)
	must.Do(err)
	listed := must.Get(a.admin.ListTransactions(ctx, nil, nil))
	must.Hold(listed[name].ProducerID == id, "%s is listed as %+v", name, listed[name])
	for _, described := range must.Get(a.admin.DescribeTransactions(ctx, listed.TransactionalIDs()...)) {
		must.Do(described.Err)
		must.Hold(described.TxnID != name || described.State == "Empty", "a new producer is described as %+v", described)
	}
}
