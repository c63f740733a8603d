package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/bench/largecluster"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server/localcluster"
)

// repeatedAboveGrowth is the growth above which a probe is sampled three times.
const repeatedAboveGrowth = 10

// sizedNode is one of the two clusters of large-cluster.
type sizedNode struct {
	peer    *peer
	size    largecluster.Size
	cluster *largecluster.Cluster
}

// releaseCosts is what large-cluster has measured with one binary. Each pair is for the small and the large cluster.
type releaseCosts struct {
	idle       [2]largecluster.Idle
	idleMemory [2]int64 // anonymous bytes
	probes     map[string]*probeCost
	// The size of the response to a DescribeConfigs of all topics, and the memory that the node has added for it, in bytes.
	configBytes, configMemory int64
}

// probeCost has the samples of one probe.
type probeCost struct {
	samples [2]latencies
	err     error
}

// largeCluster measures the CPU time of the administrative interfaces on two clusters, of which one is ten times as large. Each
// cluster has one node, because three would apply the same content three times on the same cores. A baseline fills the clusters, and is
// measured first. The nodes are then upgraded, so that both releases serve the same state.
func largeCluster(ctx context.Context, r *run) error {
	probes := slices.DeleteFunc(largecluster.Probes(), func(p largecluster.Probe) bool { return !r.probes.MatchString(p.Name) })
	if len(probes) == 0 {
		return fmt.Errorf("--probes: %q matches no probe; bench/largecluster/probes.go lists them", r.probes)
	}
	small := size[largecluster.Size](r, 2000, 100)
	nodes := [2]*sizedNode{{size: small}, {size: 10 * small}}
	r.describe("one node with %s; and one with a tenth of that", nodes[1].size)
	r.setting("access control and the schema registry are on")
	for _, n := range nodes {
		var err error
		if n.peer, err = r.newPeer(cpnodeName); err != nil {
			return err
		}
		defer n.peer.close()
		if err := n.fill(ctx); err != nil {
			return err
		}
	}
	isFlushed, err := nodes[1].cluster.AwaitFlush(ctx, size(r, 2*time.Minute, time.Second))
	if err != nil {
		return err
	}
	if !isFlushed {
		r.setting("the node had not flushed all inline records yet, so the figures may include that work")
	}
	var baseline *releaseCosts
	if r.baseline != "" {
		if baseline, err = r.measureRelease(ctx, nodes, r.baseline, probes); err != nil {
			return fmt.Errorf("baseline: %w", err)
		}
	}
	ours, err := r.measureRelease(ctx, nodes, r.binary, probes)
	if err != nil {
		return err
	}
	ours.publish(r, probes)
	return r.reportLargeCluster(probes, ours, baseline)
}

// fill starts the node with the oldest release that is measured, and writes its content.
func (n *sizedNode) fill(ctx context.Context) (err error) {
	p := n.peer
	if err := p.startBucket(); err != nil {
		return err
	}
	if p.cluster, err = localcluster.New(p.run.binary, p.dir, zones[0]); err != nil {
		return err
	}
	p.closeClusterLater()
	registryAddr, err := loopback.FreeAddr()
	if err := errors.Join(err, p.cluster.OpenKafkaPorts(), p.equip(p.cluster.Nodes[0], zones[0])); err != nil {
		return err
	}
	p.cluster.Flags = append([]string{"--schema.registry.addr", registryAddr}, p.run.flags...)
	first := p.run.binary
	if p.run.baseline != "" {
		first = p.run.baseline
	}
	if err := n.restart(ctx, first); err != nil {
		return err
	}
	began := time.Now()
	return p.withoutLatency(func() error {
		return n.cluster.Fill(ctx, func(step string) {
			fmt.Fprintf(os.Stderr, "   filling the cluster of %d topics, at %.0f s: %s\n", n.size, time.Since(began).Seconds(), step)
		})
	})
}

// restart runs the node and the commands with a binary.
func (n *sizedNode) restart(ctx context.Context, binary string) (err error) {
	p := n.peer
	node := p.cluster.Nodes[0]
	if err := p.cluster.Stop(); err != nil {
		return err
	}
	node.Binary = binary
	p.baseline = binary != p.run.binary
	if err := p.cluster.Start(ctx); err != nil {
		return err
	}
	p.pids = []int{node.PID()}
	n.cluster, err = largecluster.Open(
		largecluster.Node{Binary: binary, PID: node.PID(), URL: node.URL(), KafkaAddr: node.KafkaAddr, Dir: p.dir}, n.size)
	if err != nil {
		return err
	}
	p.onClose(n.cluster.Close)
	return nil
}

// measureRelease restarts both nodes with a binary, and measures them.
func (r *run) measureRelease(ctx context.Context, nodes [2]*sizedNode, binary string, probes []largecluster.Probe) (*releaseCosts, error) {
	costs := &releaseCosts{probes: map[string]*probeCost{}}
	var idling errgroup.Group
	for i, n := range nodes {
		idling.Go(func() (err error) {
			if err := n.restart(ctx, binary); err != nil {
				return err
			}
			if err := n.cluster.Upgrade(ctx); err != nil {
				return err
			}
			// The default length includes a scan of the state for the charts, and the first check of all tables after a start.
			costs.idle[i], err = n.cluster.MeasureIdle(ctx, r.length(30*time.Second, time.Second))
			used, usageErr := procstat.Of(n.cluster.PID)
			costs.idleMemory[i] = used.Own
			return errors.Join(err, usageErr)
		})
	}
	if err := idling.Wait(); err != nil {
		return nil, err
	}
	// This precedes the probes, whose garbage would leave free memory in the node's heap.
	stop := watchMemory(nodes[1].cluster.PID)
	bytes, err := nodes[1].cluster.DescribeAllConfigs(ctx)
	before, peak := stop()
	if err != nil {
		return nil, err
	}
	costs.configBytes = int64(bytes)
	costs.configMemory = peak - before
	for pass := range size(r, 3, 1) {
		fmt.Fprintf(os.Stderr, "   pass %d of %d probes with %s\n", pass+1, len(probes), binary)
		for i := range probes {
			costs.sample(ctx, nodes, &probes[i])
		}
		// A periodic job of the node can inflate a sample. The probes that are near the target, on either side, or above it get
		// three samples, of which the median counts.
		if pass == 0 {
			probes = slices.DeleteFunc(slices.Clone(probes), func(p largecluster.Probe) bool {
				return costs.probes[p.Name].growth() <= repeatedAboveGrowth
			})
		}
	}
	return costs, ctx.Err()
}

// sample adds one sample of each cluster. The two are taken back to back, so that a change in the machine's load affects both.
func (c *releaseCosts) sample(ctx context.Context, nodes [2]*sizedNode, probe *largecluster.Probe) {
	// Periodic jobs are small against a call of this many milliseconds, so one sample suffices.
	const longCallMs = 3000
	cost := c.probes[probe.Name]
	if cost == nil {
		cost = new(probeCost)
		c.probes[probe.Name] = cost
	}
	isHeavy := false // the large cluster decides for both
	for i, n := range slices.Backward(nodes[:]) {
		if cost.err != nil {
			return
		}
		if cost.samples[i].quantile(0.5) > longCallMs {
			isHeavy = true
			continue
		}
		_, cost.err = n.peer.measure(ctx, profileName(n.size, probe), func() error {
			sample, err := n.cluster.Sample(ctx, probe, c.idle[i], isHeavy)
			if err == nil {
				cost.samples[i] = append(cost.samples[i], sample.CPU)
				isHeavy = sample.IsHeavy
			}
			return err
		})
	}
}

// profileName is the part of a file name that identifies a probe.
func profileName(topics largecluster.Size, probe *largecluster.Probe) string {
	name := regexp.MustCompile(`\W+`).ReplaceAllString(probe.Name, "-")
	return fmt.Sprintf("%d-%s", topics, strings.Trim(name, "-"))
}
