package kafka

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
)

// memoryTarget is in MiB: the default bounds of the cache, requests, responses, fetch sessions and
// merging, and 150 for the rest.
const memoryTarget = 256 + 256 + 256 + 96 + 200 + 150

// noMerging keeps records in the objects that they were written to.
var noMerging = []string{"--merge.min.age.ms", "3600000"}

// objectsDirectory prefers memory: on a disk, the bucket's writes would delay the nodes' fsyncs.
// In this process's heap they would make the clients' garbage collection erratic.
func objectsDirectory() string {
	const sharedMemory, needed = "/dev/shm", 14e9
	var fs syscall.Statfs_t
	if syscall.Statfs(sharedMemory, &fs) == nil && float64(fs.Bavail)*float64(fs.Bsize) >= needed {
		return sharedMemory
	}
	return os.TempDir()
}

// onCpnode measures a new cluster with these flags, on a new bucket.
func (r *run) onCpnode(ctx context.Context, m measure, flags ...string) error {
	return r.onNodes(ctx, func(*peer) {}, m, flags...)
}

// onNodes is onCpnode with nodes that adjust changes before they start.
func (r *run) onNodes(ctx context.Context, adjust func(*peer), m measure, flags ...string) error {
	p, err := r.newPeer(cpnodeName)
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.startBucket(); err != nil {
		return err
	}
	if err := p.prepareNodes(); err != nil {
		return err
	}
	adjust(p)
	if err := p.restart(ctx, flags...); err != nil {
		return err
	}
	return m(ctx, p)
}

// inTurnsWithBaseline measures this release and the baseline on new clusters, in order and then in reverse, to cancel out drift.
func (r *run) inTurnsWithBaseline(ctx context.Context, ours, baseline measure) error {
	for _, isBaseline := range []bool{false, true, true, false} {
		var err error
		switch {
		case !isBaseline:
			err = r.onCpnode(ctx, ours)
		case r.baseline != "":
			err = r.onNodes(ctx, (*peer).useBaseline, baseline)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *peer) useBaseline() {
	p.baseline = true
	for _, n := range p.cluster.Nodes {
		n.Binary = p.run.baseline
	}
}

func (p *peer) startBucket() error {
	dir, err := os.MkdirTemp(p.run.objects, "cpnode-bench-objects-")
	if err != nil {
		return err
	}
	p.onClose(func() { os.RemoveAll(dir) })
	if p.bucket, err = s3sim.Start(s3sim.Config{Latency: s3sim.S3Latency(), Directory: dir}); err != nil {
		return err
	}
	p.onClose(func() { _ = p.bucket.Close() }) // what it cannot remove goes with the directory
	return nil
}

func (p *peer) prepareNodes() (err error) {
	if p.cluster, err = localcluster.New(p.run.binary, p.dir, zones...); err != nil {
		return err
	}
	p.closeClusterLater()
	if err := p.cluster.OpenKafkaPorts(); err != nil {
		return err
	}
	for _, n := range p.cluster.Nodes {
		if err := p.equip(n, n.ID); err != nil {
			return err
		}
	}
	p.addrs = p.cluster.KafkaAddrs()
	return nil
}

func (p *peer) closeClusterLater() {
	p.stopWatch = func() {}
	p.onClose(func() {
		p.stopWatch()
		p.cluster.Close()
		for _, n := range p.cluster.Nodes {
			os.RemoveAll(n.Dir) // --keep is for logs
		}
	})
}

// equip gives the next of the processes its zone, the bucket and a listener for profiles.
func (p *peer) equip(n *localcluster.Node, zone string) error {
	pprofAddr, err := loopback.FreeAddr()
	if err != nil {
		return err
	}
	bucketFlags, err := localcluster.BucketFlags(p.bucket, p.dir)
	p.pprofAddrs = append(p.pprofAddrs, pprofAddr)
	n.Flags = slices.Concat(n.Flags, bucketFlags, []string{"--broker.rack", zone, "--pprof.addr", pprofAddr})
	return err
}

// storeFlags are those of an equipped node that name the bucket.
func storeFlags(n *localcluster.Node) []string {
	return n.Flags[slices.Index(n.Flags, "--object.store.type"):slices.Index(n.Flags, "--broker.rack")]
}

// processes are the nodes, and then the brokers without disks.
func (p *peer) processes() []*localcluster.Node { return slices.Concat(p.cluster.Nodes, p.brokers) }

// restart gives the brokers these flags and empty caches.
func (p *peer) restart(ctx context.Context, flags ...string) error {
	p.stopWatch()
	if err := p.cluster.Stop(); err != nil {
		return err
	}
	if p.cluster.Flags = flags; !p.baseline {
		p.cluster.Flags = slices.Concat(flags, p.run.flags)
	}
	if err := p.cluster.Start(ctx); err != nil {
		return err
	}
	p.watchNodes()
	return p.awaitMetadata(ctx)
}

// watchNodes samples the memory of the processes until stopWatch.
func (p *peer) watchNodes() {
	const interval = 100 * time.Millisecond
	p.stopWatch()
	var pids []int
	for _, n := range p.processes() {
		pids = append(pids, n.PID())
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	var peak int64
	watcher.Go(func() {
		for ; ctx.Err() == nil; sleep.For(ctx, interval) {
			for _, pid := range pids {
				used, _ := procstat.Of(pid) // zero of a node that is down
				peak = max(peak, used.Own)
			}
		}
	})
	p.pids, p.stopWatch = pids, func() {
		cancel()
		watcher.Wait()
		if !p.baseline {
			p.run.peakMemory = max(p.run.peakMemory, peak)
		}
	}
}

// withoutLatency speeds up a work's set-up.
func (p *peer) withoutLatency(setUp func() error) error {
	if p.bucket == nil {
		return setUp()
	}
	p.bucket.SetLatency(s3sim.Latency{})
	defer p.bucket.SetLatency(s3sim.S3Latency())
	return setUp()
}

// scrape adds up series over nodes.
func scrape(ctx context.Context, nodes []*localcluster.Node, series ...string) (sum float64, err error) {
	for _, n := range nodes {
		metrics, err := n.Metrics(ctx)
		if err != nil {
			return 0, err
		}
		for _, name := range series {
			value, ok := metrics[name]
			if !ok {
				return 0, fmt.Errorf("node %s does not export %s", n.ID, name)
			}
			sum += value
		}
	}
	return sum, nil
}

const inlineSeries = "cpnode_kafka_inline_bytes_total"

// counters are sums over the processes of cpnode, and zero for Apache Kafka.
type counters struct {
	produced, inline float64 // bytes of records
	commits          float64 // of files, as the nodes count them
	terms            float64 // of raft: an election adds one on each node
}

// logShare is the percentage of the bytes that went through the raft log.
func (c counters) logShare() float64 { return 100 * ratio(c.inline, c.produced) }

// count returns what the counters grew by while do ran.
func (p *peer) count(ctx context.Context, do func() error) (counters, error) {
	before, err := p.counters(ctx)
	if err != nil {
		return counters{}, err
	}
	if err := do(); err != nil {
		return counters{}, err
	}
	after, err := p.counters(ctx)
	return counters{after.produced - before.produced, after.inline - before.inline, after.commits - before.commits, after.terms - before.terms}, err
}

func (p *peer) counters(ctx context.Context) (c counters, _ error) {
	if p.cluster == nil {
		return c, nil
	}
	for _, n := range p.processes() {
		metrics, err := n.Metrics(ctx)
		if err != nil {
			return c, err
		}
		c.produced += metrics[producedSeries]
		c.inline += metrics[inlineSeries]
		if !slices.Contains(p.brokers, n) {
			c.commits += metrics[`cpnode_requests_total{operation="commit-file",outcome="OK"}`]
		}
		c.terms += metrics["cpnode_raft_term"]
	}
	return c, nil
}

// gauge is a figure of the replicated state, which every node has.
func (p *peer) gauge(ctx context.Context, series string) (float64, error) {
	return scrape(ctx, p.cluster.Nodes[:1], series)
}

// isMerged and isProduced classify objects by their writer.
func isMerged(key string) bool { return strings.Contains(key, "/merged/") }

func isProduced(key string) bool {
	return !isMerged(key) && !strings.Contains(key, "/gathered/") && !strings.Contains(key, "/compacted/")
}
