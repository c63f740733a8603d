// Package progress is the workload that shows that clients go on while a part of the cluster is sick.
//
// Three nodes are brokers with default settings, on a bucket with the latency of S3. Each client library has a producer and
// a consumer group, with default time-outs and retries, for a topic that goes through the log and for one that goes through
// the bucket. Each fault is an episode, which package verify checks when the cluster has recovered.
package progress

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/network"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "progress", Run: run, Bucket: true, Flags: []string{"franz-go"},
	Faults: faults(),
	Quick:  []string{"failing-bucket-leader"},
}

const (
	partitions = 6
	// interval is the time between two records of a producer for one partition.
	interval = 500 * time.Millisecond
	// clientSide is the clients' end of the links to the brokers.
	clientSide = "clients"
	// drainTime is the default of broker.drain.ms, which package localcluster would otherwise set to zero.
	drainTime = 7 * time.Second
)

// running is one run.
type running struct {
	*runner.Testbed
	brokers    []*localcluster.Node // that run
	diskless   *localcluster.Node   // nil until its fault comes
	links      *network.Links       // from the clients to the brokers
	advertised map[string]string    // the name of the broker behind each address of links
	bootstrap  []string
	admin      *kadm.Client
	ledger     *ledger
	archive    *archiveWatch
	starved    *starvedTimes
	delivered  time.Duration // until when the acknowledged records have been held against their groups
	results    []verify.Result
}

func run(ctx context.Context, t *runner.Testbed) {
	r := &running{Testbed: t, links: network.New(), advertised: map[string]string{}}
	defer r.links.Close()
	r.startCluster(ctx)
	r.admin = kadm.NewClient(r.connect())
	defer r.admin.Close()
	r.starved = watchStarvation(ctx, t)
	r.ledger = newLedger(r.now)
	defer r.startClients(ctx)()
	failure := must.Try(func() {
		t.InjectAll(ctx, r)
		r.readBack(ctx)
	})
	must.Do(errors.Join(r.violations(), failure, printSummary(t.Out, r.results)))
}

func (r *running) startCluster(ctx context.Context) {
	r.OpenBucket(ctx, s3sim.S3Latency())
	r.archive = watchArchive(r.Bucket)
	r.CreateBrokers()
	r.Cluster.DrainTime = drainTime
	r.brokers = r.Nodes
	for _, n := range r.Nodes {
		r.bootstrap = append(r.bootstrap, r.equipBroker(n, n.ID))
	}
	must.Do(r.Cluster.Start(ctx))
}

// equipBroker puts a process in a zone and behind a link, and returns the address for its clients.
func (r *running) equipBroker(n *localcluster.Node, zone string) string {
	addr := must.Get(r.links.Between(clientSide, n.ID, n.KafkaAddr))
	// These are in the environment because shared faults may replace the flags.
	n.Env["CPNODE_KAFKA_ADVERTISED_ADDR"] = addr
	n.Env["CPNODE_BROKER_RACK"] = zone
	r.advertised[addr] = n.ID
	return addr
}

func (r *running) now() time.Duration { return time.Duration(r.Now()) }

func (r *running) connect(options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(r.bootstrap...))...))
}

// violations has those of all episodes. A run goes on after one, so that its summary is complete.
func (r *running) violations() error {
	var lines []string
	for _, result := range r.results {
		for _, line := range result.Violations.Lines() {
			lines = append(lines, result.Name+": "+line)
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("violations:\n  %s", strings.Join(lines, "\n  "))
}
