package general

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// briefly lets batches be merged, groups begin, and deleted topics be purged within a run.
var briefly = []string{"--merge.interval.ms", "1000", "--merge.min.age.ms", "5000", "--group.initial.rebalance.delay.ms", "500",
	"--topic.undelete.window.ms", "2000"}

// cacheBytes hold a few seconds of the load.
const cacheBytes = 128 << 10

func zoneOf(node int) string { return kafka.Zones[node%len(kafka.Zones)] }

func (r *running) kafkaBrokers() (all []kafka.Broker) {
	for i, n := range r.Cluster.Nodes {
		all = append(all, kafka.Broker{Node: n.ID, Addr: n.KafkaAddr, Zone: zoneOf(i)})
	}
	return all
}

// placeBrokers gives each broker a zone and a small cache.
func (r *running) placeBrokers() {
	for i, n := range r.Nodes {
		n.Flags = append(n.Flags, "--broker.rack", zoneOf(i), "--fetch.cache.max.bytes", fmt.Sprint(cacheBytes))
	}
}

// startKafka starts the clients of the Kafka port. Those of damage use plane until they are stopped.
func (r *running) startKafka(ctx context.Context, plane *api.Client) {
	r.prefix = broker.ObjectPrefix(must.Get(plane.ClusterStatus(ctx, &api.ClusterStatusRequest{})).ClusterID)
	r.clients = must.Get(kafka.New(r.recorder, r.Cluster.KafkaAddrs()).Start(ctx, r.kafkaBrokers()))
	if r.Options.Damage {
		must.Do(r.clients.AddDamage(ctx, kafka.Storage{Plane: plane, Objects: r.Objects, Prefix: r.prefix}))
	}
	if r.Options.Careless {
		must.Do(r.clients.AddCareless(ctx))
	}
}

// sweep deletes the objects that brokers had put and not committed when they were killed, as an
// operator does.
func (r *running) sweep(ctx context.Context) {
	client := must.Get(r.Cluster.Client())
	defer client.Close()
	totals, err := purger.FindOrphans(ctx, listOnly{r.Objects, r.prefix},
		client, purger.OrphanOptions{ModifiedBefore: time.Now(), Delete: true})
	fmt.Fprintf(r.Out, "%d of %d objects of brokers had not been committed\n", totals.Orphans, totals.Objects)
	must.Do(err)
}

// listOnly is a store whose full listing has only the objects with one prefix.
type listOnly struct {
	objectstore.Store
	prefix string
}

func (l listOnly) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	return l.Store.List(ctx, cmp.Or(prefix, l.prefix), after, fn)
}

// listObjects records which objects of brokers a node refers to.
func (r *running) listObjects(ctx context.Context, n *localcluster.Node, index uint64) {
	client := must.Get(api.NewClient(api.DefaultClientConfig(n.URL())))
	defer client.Close()
	all, begin := history.Objects{Keys: []string{}}, r.recorder.Now()
	for after := ""; ; {
		page := must.Get(client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"},
			api.Stale(), api.MinIndex(index)))
		for _, f := range page.Files {
			if strings.HasPrefix(f.ObjectKey, r.prefix) && !r.clients.Lost(f.ObjectKey) {
				all.Keys = append(all.Keys, f.ObjectKey)
			}
		}
		if after = page.Next; after == "" {
			break
		}
	}
	r.recorder.Add(&history.Record{
		Group: history.GroupObjects, Op: history.BrokerObjects, Node: n.ID,
		Invoke: begin, Return: r.recorder.Now(), Outcome: history.OK, Final: true,
		Request: history.Encode(struct{}{}), Response: history.Encode(all),
	})
}

// closePorts restarts the nodes without brokers, which would keep changing the state: they merge, and
// each reports its own shutdown, which nodes that stopped earlier would miss.
func (r *running) closePorts(ctx context.Context) {
	if !r.Options.Kafka {
		return
	}
	must.Do(r.Cluster.Stop())
	for _, n := range r.Cluster.Nodes {
		n.KafkaAddr = ""
	}
	must.Do(r.Cluster.Start(ctx))
}
