package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/purger/objectstore"
)

// briefly lets batches be merged, groups begin, and deleted topics be purged within a run.
var briefly = []string{"--merge.interval.ms", "1000", "--merge.min.age.ms", "5000", "--group.initial.rebalance.delay.ms", "500",
	"--topic.undelete.window.ms", "2000"}

// openPorts lets the nodes serve Kafka's clients.
func (r *running) openPorts() (err error) {
	for _, n := range r.cluster.Nodes {
		if n.KafkaAddr, err = loopback.FreeAddr(); err != nil {
			return err
		}
	}
	// The leader's settings count, and nodes that join later lead too.
	r.cluster.Flags = slices.Concat(r.cluster.Flags, briefly, kafka.BothWays)
	return nil
}

// startKafka starts Kafka's clients, where there are to be any.
func (r *running) startKafka(ctx context.Context) (err error) {
	if !r.kafka {
		return nil
	}
	var bootstrap []string
	for _, n := range r.cluster.Nodes {
		bootstrap = append(bootstrap, n.KafkaAddr)
	}
	r.clients, err = kafka.New(r.recorder, bootstrap).Start(ctx)
	return err
}

// stopKafka waits until clients have had what they were promised.
func (r *running) stopKafka(ctx context.Context) error {
	if r.clients == nil {
		return nil
	}
	return r.clients.Stop(ctx)
}

// sweep deletes the objects that brokers had put and not committed when they were killed, as an
// operator does.
func (r *running) sweep(ctx context.Context) error {
	if !r.kafka {
		return nil
	}
	client, err := r.cluster.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	r.prefix = broker.ObjectPrefix(status.ClusterID)
	totals, err := purger.FindOrphans(ctx, listOnly{r.store, r.prefix}, client, purger.OrphanOptions{ModifiedBefore: time.Now(), Delete: true})
	fmt.Fprintf(r.out, "%d of %d objects of brokers had not been committed\n", totals.Orphans, totals.Objects)
	return err
}

// listOnly is a store that lists the objects with one prefix alone.
type listOnly struct {
	objectstore.Store
	prefix string
}

func (l listOnly) List(ctx context.Context, _, after string, fn func(objectstore.Object) bool) error {
	return l.Store.List(ctx, l.prefix, after, fn)
}

// readKafka reads from every broker all records, and from every node which objects they are in.
func (r *running) readKafka(ctx context.Context, index uint64) error {
	if !r.kafka {
		return nil
	}
	for _, n := range r.cluster.Nodes {
		if err := errors.Join(r.clients.ReadAll(ctx, n.ID, n.KafkaAddr), r.listObjects(ctx, n, index)); err != nil {
			return err
		}
	}
	return nil
}

func (r *running) listObjects(ctx context.Context, n *cluster.Node, index uint64) error {
	client, err := api.NewClient(api.DefaultClientConfig(n.URL()))
	if err != nil {
		return err
	}
	defer client.Close()
	all, begin := history.Objects{Keys: []string{}}, r.recorder.Now()
	for after := ""; ; {
		page, err := client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"}, api.Stale(), api.MinIndex(index))
		if err != nil {
			return err
		}
		for _, f := range page.Files {
			if strings.HasPrefix(f.ObjectKey, r.prefix) {
				all.Keys = append(all.Keys, f.ObjectKey)
			}
		}
		if after = page.Next; after == "" {
			break
		}
	}
	r.recorder.Add(&history.Record{
		Group: history.GroupObjects, Op: history.BrokerObjects, Node: n.ID, Invoke: begin, Return: r.recorder.Now(), Outcome: history.OK, Final: true,
		Request: history.Encode(struct{}{}), Response: history.Encode(all),
	})
	return nil
}

// closePorts starts the nodes without brokers: each that stops would tell the others so, and what
// stopped before would not hear of it.
func (r *running) closePorts(ctx context.Context) error {
	if !r.kafka {
		return nil
	}
	if err := r.cluster.Stop(); err != nil {
		return err
	}
	for _, n := range r.cluster.Nodes {
		n.KafkaAddr = ""
	}
	return r.cluster.Start(ctx)
}
