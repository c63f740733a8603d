package recovery

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	interval = 500 * time.Millisecond
	window   = 4 * time.Second
	// erasureBound is the shortest that the window allows. Orphans are deleted at a quarter of it.
	erasureBound = 21 * time.Second
	// objective allows for one put on a machine that is shared with other work.
	objective = interval + 2500*time.Millisecond
)

func ms(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// pace lets records be gathered, merged and expired, and their objects be deleted, within seconds.
var pace = []string{
	"--archive.interval.ms", ms(interval), "--file.cleaner.retention.period.ms", ms(window), "--file.cleaner.interval.ms", "700",
	"--merge.interval.ms", "500", "--merge.min.age.ms", "1500", "--retention.enforcement.interval.ms", "500", "--clock.settle.ms", "1000",
	"--produce.commit.interval.ms", "100", "--produce.inline.max.bytes", strconv.Itoa(largeBytes / 2), "--inline.gather.max.age.ms", "1000",
	"--broker.session.timeout.ms", "3000", "--reclaim.max.dead.age.ms", ms(erasureBound),
	// The low rate keeps a pass under way most of the time.
	"--compaction.interval.ms", "200", "--compaction.max.bytes.per.second", "32KiB",
}

// generation is one cluster, from its start or restore to the loss of its disks.
type generation struct {
	*localcluster.Cluster
	id     string
	client *api.Client
	store  []string      // the flags that name its object store
	from   archive.Point // that it was restored from
	load   *load
	// insidePass says that a compaction pass was under way there.
	insidePass bool
	// disturbed says that a fault may have left a hole in the archive, or moved the window.
	disturbed bool
}

// newGeneration makes three nodes with addresses of their own, so that the previous ones can live on.
func (s *scenario) newGeneration() *generation {
	return s.addGeneration(s.NewCluster(s.newDir(), pace), s.StoreFlags)
}

// newDir creates the directory of the next generation.
func (s *scenario) newDir() string {
	dir := fmt.Sprint("cluster-", len(s.all)+1)
	must.Do(os.Mkdir(s.Path(dir), 0o700))
	return dir
}

func (s *scenario) addGeneration(c *localcluster.Cluster, storeFlags []string) *generation {
	g := &generation{Cluster: c, store: storeFlags}
	must.Do(g.Cluster.OpenKafkaPorts())
	g.client = must.Get(g.Client())
	s.all = append(s.all, g)
	return g
}

// restore creates the data directory of a generation's first node. It does not wait to see whether the previous generation is running.
func (s *scenario) restore(ctx context.Context, g *generation, flags ...string) error {
	return s.restoreUnlessRunning(ctx, g, append([]string{"--force"}, flags...)...)
}

// restoreUnlessRunning is restore without --force.
func (s *scenario) restoreUnlessRunning(ctx context.Context, g *generation, flags ...string) error {
	first := g.Nodes[0]
	first.Flags = nil
	var result struct {
		ClusterID string          `json:"cluster_id"`
		Objects   restore.Objects `json:"objects"`
		From      archive.Point   `json:"from"`
	}
	args := []string{
		"restore", "--from-bucket", "--yes", "--data-dir", first.Dir, "--node-id", first.ID, "--raft-advertise", first.RaftAddr,
	}
	if err := cluster.RunJSON(ctx, &result, s.Binary(), slices.Concat(args, g.store, flags)...); err != nil {
		return err
	}
	g.id, g.from = result.ClusterID, result.From
	if !result.Objects.Complete() {
		return fmt.Errorf("%s: the restore of index %d found %+v", objectGone, g.from.Index, result.Objects)
	}
	return nil
}

// grow starts the restored node, and has the others join it.
func (g *generation) grow(ctx context.Context) {
	g.insidePass = insidePass(g.Nodes[0].Dir)
	for _, n := range g.Nodes {
		must.Do(n.Start())
	}
	must.Do(g.Nodes[0].AwaitReady(ctx))
	for _, n := range g.Nodes[1:] {
		must.Retry(ctx, "node "+n.ID+" to join", func() {
			must.Get(g.client.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: n.ID, RaftAddr: n.RaftAddr}))
		})
	}
	must.Do(g.AwaitReady(ctx))
	must.Await(ctx, "three voters", func() bool { return g.status(ctx).FailuresTolerated == 1 })
}

func (g *generation) status(ctx context.Context) (status *api.ClusterStatusResponse) {
	must.Retry(ctx, "the cluster's status", func() { status = must.Get(g.client.ClusterStatus(ctx, &api.ClusterStatusRequest{})) })
	return status
}

// metric is the highest value that any node reports.
func (g *generation) metric(ctx context.Context, name string) (value uint64) {
	for _, n := range g.Nodes {
		value = max(value, uint64(must.Get(n.Metrics(ctx))[name]))
	}
	return value
}

func (g *generation) floor(ctx context.Context) uint64 {
	return g.metric(ctx, "cpnode_archive_floor_index")
}

func (g *generation) ended(ctx context.Context) bool {
	return g.metric(ctx, "cpnode_archive_state") == uint64(store.ArchiveEnded)
}

func (g *generation) killLeader(ctx context.Context) { must.Get(g.Leader(ctx)).Kill() }

// stop kills the nodes, and then stops their clients.
func (g *generation) stop() {
	g.Close()
	if g.load != nil {
		g.load.stop()
	}
	g.client.Close()
}

// destroy also deletes the disks.
func (g *generation) destroy() {
	g.stop()
	for _, n := range g.Nodes {
		must.Do(n.Wipe())
	}
}
