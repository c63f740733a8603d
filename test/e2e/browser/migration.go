package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// migration is two clusters of one node each. The second has the first as its source.
type migration struct {
	clusters []*localcluster.Cluster
	consumer *kgo.Client // keeps its group at the source
}

// start returns the node to migrate to.
func (m *migration) start(ctx context.Context, binary, dir string) *localcluster.Node {
	source := m.startNode(ctx, binary, dir, "source")
	m.consumer = must.Get(kgo.NewClient(kgo.SeedBrokers(source.KafkaAddr), kgo.ConsumerGroup("<i>ledger</i>"),
		kgo.ConsumeTopics("invoices"), kgo.DisableAutoCommit()))
	for _, topic := range []string{"invoices", "customers"} {
		must.Get(kadm.NewClient(m.consumer).CreateTopic(ctx, 3, -1, nil, topic))
		records := make([]*kgo.Record, 1000)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Value: sale(i)}
		}
		must.Do(m.consumer.ProduceSync(ctx, records...).FirstErr())
	}
	must.Do(m.consumer.PollRecords(ctx, 10).Err())
	must.Do(m.consumer.CommitUncommittedOffsets(ctx))
	file := filepath.Join(dir, "source.properties")
	must.Do(os.WriteFile(file, []byte("bootstrap.servers="+source.KafkaAddr), 0o600))
	return m.startNode(ctx, binary, dir, "target", "--migration.source.file", file)
}

func (m *migration) startNode(ctx context.Context, binary, dir, id string, flags ...string) *localcluster.Node {
	objects := filepath.Join(dir, id+"-objects")
	must.Do(os.Mkdir(objects, 0o700))
	c := must.Get(localcluster.New(binary, dir, id))
	m.clusters = append(m.clusters, c)
	c.Flags = append(append(c.Flags, flags...), "--object.store.url", "file://"+objects, "--group.initial.rebalance.delay.ms", "0")
	must.Do(c.OpenKafkaPorts())
	must.Do(c.Start(ctx))
	return c.Nodes[0]
}

func (m *migration) close() {
	if m.consumer != nil {
		m.consumer.Close()
	}
	for _, c := range m.clusters {
		c.Close()
	}
	*m = migration{}
}
