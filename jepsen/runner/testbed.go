package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// faultStream sets the random choices of faults apart from those of clients.
const faultStream = 1 << 32

// Testbed is the directory, object store and cluster of one workload. Its methods fail through package must. Clients may
// call Path, Say, Now and KafkaAddrs; the others are for the goroutine of Workload.Run.
type Testbed struct {
	Options Options
	Dir     string
	Out     io.Writer
	Random  *rand.Rand      // for the goroutine of Workload.Run
	Network hostnet.Network // of the clients

	// OpenBucket or OpenDirectory sets these.
	Bucket     *s3sim.Server // nil for a directory
	Objects    objectstore.Store
	StoreFlags []string // name the store to cpnode

	// Use sets these.
	Cluster *localcluster.Cluster
	Nodes   []*localcluster.Node // for clients: Cluster.Nodes changes while a fault adds a node
	Control *api.Client

	plan    plan
	began   time.Time
	clock   func() int64
	nemesis nemesis.Nemesis
	disks   map[*localcluster.Cluster]*nemesis.SmallDisk
	met     report.Counts // faults, by name
	done    int           // their sum
	closers []func() error
}

func newTestbed(p plan, o Options, dir string, out io.Writer) *Testbed {
	t := &Testbed{Options: o, Out: out, Random: rand.New(rand.NewPCG(o.Seed, faultStream)), plan: p, Dir: dir, met: report.Counts{}}
	t.Network = hostnet.System
	t.disks = map[*localcluster.Cluster]*nemesis.SmallDisk{}
	t.clock = func() int64 { return int64(time.Since(t.began)) }
	t.nemesis = nemesis.Nemesis{Random: t.Random, Now: t.Now, Doors: map[*localcluster.Node]*s3sim.Door{}}
	return t
}

// Borrow returns a testbed on a cluster that the simulator runs and disturbs. It has only what clients need: Random, Network, Control,
// Now, and the Kafka addresses of Nodes.
func Borrow(seed uint64, network hostnet.Network, control *api.Client, kafkaAddrs []string) *Testbed {
	t := newTestbed(plan{}, Options{Seed: seed}, "", io.Discard)
	t.began = time.Now()
	t.Network = network
	t.Control = control
	for _, addr := range kafkaAddrs {
		t.Nodes = append(t.Nodes, &localcluster.Node{KafkaAddr: addr})
	}
	return t
}

// run leaves no process behind.
func (t *Testbed) run(ctx context.Context) (err error) {
	defer must.Catch(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // the clients of a workload that has failed must not run beside the next one
	defer func() { err = t.close() }()
	t.provideBinaries(ctx)
	must.Do(os.WriteFile(t.Path(checker.FaultsFile), nil, 0o600))
	t.began = time.Now()
	t.Say("workload %s, seed %d, under %s: %s", t.plan.Name, t.Options.Seed, t.Dir, strings.Join(t.Faults(), ", "))
	t.plan.Run(ctx, t)
	t.Say("workload %s has no violation in %d faults: %s", t.plan.Name, t.done, t.met)
	return nil
}

// Defer has something closed at the end of the run: after what was opened later, and before the checker reads the directory.
func (t *Testbed) Defer(closer func() error) { t.closers = append(t.closers, closer) }

// close is idempotent.
func (t *Testbed) close() (err error) {
	for _, closer := range slices.Backward(t.closers) {
		err = errors.Join(err, closer())
	}
	t.closers = nil
	return err
}

// Path is that of a file in the workload's directory.
func (t *Testbed) Path(name string) string { return filepath.Join(t.Dir, name) }

// Binary is the path of the cpnode that runs.
func (t *Testbed) Binary() string { return t.Path(checker.BinaryFile) }

// Now is the time since the run began, in nanoseconds.
func (t *Testbed) Now() int64 { return t.clock() }

// Say prints a line of progress.
func (t *Testbed) Say(format string, args ...any) {
	fmt.Fprintf(t.Out, "%6.1fs  %s\n", time.Duration(t.Now()).Seconds(), fmt.Sprintf(format, args...))
}

// OpenBucket makes the store a simulated S3 endpoint.
func (t *Testbed) OpenBucket(ctx context.Context, latency s3sim.Latency) {
	t.Bucket = must.Get(s3sim.Start(s3sim.Config{Latency: latency}))
	t.Defer(t.Bucket.Close)
	t.Objects = must.Get(objectstore.OpenS3(ctx, t.Bucket.S3Config()))
	t.Defer(t.Objects.Close)
	t.StoreFlags = must.Get(localcluster.BucketFlags(t.Bucket, t.Dir))
}

// OpenDirectory makes the store a new directory of that name.
func (t *Testbed) OpenDirectory(name string) {
	must.Do(os.Mkdir(t.Path(name), 0o700))
	t.Objects = must.Get(objectstore.OpenDirectory(t.Path(name)))
	t.Defer(t.Objects.Close)
	t.StoreFlags = []string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", t.Path(name)}
}

// NewCluster creates nodes under dir, with the store's flags and these, and equips them for the run's faults. It starts none.
func (t *Testbed) NewCluster(dir string, flags ...[]string) *localcluster.Cluster {
	ids := strings.Split("abcdefg", "")[:t.nodeCount()]
	c := must.Get(localcluster.New(t.Binary(), t.Path(dir), ids...))
	c.Flags = slices.Concat(t.StoreFlags, slices.Concat(flags...))
	t.prepareForFaults(c, dir)
	t.Defer(func() error {
		c.Close()
		return nil
	})
	return c
}

func (t *Testbed) nodeCount() int {
	if slices.Contains(t.plan.Flags, "nodes") {
		return t.Options.Nodes
	}
	return 3
}

// Use makes a cluster the one that faults hit.
func (t *Testbed) Use(c *localcluster.Cluster) {
	t.Cluster, t.Nodes = c, slices.Clone(c.Nodes)
	t.nemesis.Cluster, t.nemesis.Disk = c, t.disks[c]
	t.Reconnect()
}

// Reconnect replaces Control, which remembers the cluster's id, after a restore.
func (t *Testbed) Reconnect() {
	client := must.Get(t.Cluster.Client())
	t.Control = client
	t.Defer(func() error {
		client.Close()
		return nil
	})
}

// CreateBrokers creates and uses a cluster whose nodes have a Kafka port. It starts none.
func (t *Testbed) CreateBrokers(flags ...[]string) {
	t.Use(t.NewCluster(".", flags...))
	must.Do(t.Cluster.OpenKafkaPorts())
}

// KafkaAddrs are the Kafka listeners of Nodes.
func (t *Testbed) KafkaAddrs() (addrs []string) {
	for _, n := range t.Nodes {
		addrs = append(addrs, n.KafkaAddr)
	}
	return addrs
}
