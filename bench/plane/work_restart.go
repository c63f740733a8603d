package plane

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode"
)

// restarts are how often a start is repeated; the median counts.
const restarts = 5

const (
	restartTarget = 2 * time.Second        // beyond the election
	startTarget   = 500 * time.Millisecond // of one node on an empty directory
)

// restart measures the time from opening nodes until they are ready. Of one node,
// with many batches and with none: the difference is what the state costs, the
// rest is the election. Of three, beyond the moment when a leader is known.
func (r *runner) restart() {
	r.firstStart()
	if slices.Contains(r.options.Nodes, 1) {
		r.restartClosed()
	}
	if slices.Contains(r.options.Nodes, 3) {
		r.restartKilled()
	}
}

// restartClosed is of one node that was closed.
func (r *runner) restartClosed() {
	s := r.many(1)
	r.onClusters([]int{1}, func(empty *cluster) {
		r.step("restart: %d batches", s.batches)
		none := empty.reopen()
		full := s.reopen()
		line := r.add("restart", fmt.Sprintf("1 node, %d batches", s.batches), "starts/s", full.figures()).against("empty", none.figures())
		line.within("p50 under 2 s beyond an empty node", max(0, line.P50-line.Floor.P50), microseconds(restartTarget))
	})
}

// restartKilled measures three nodes that crashed together, by opening copies of the running nodes' files. Commits
// stop just before, so that each copy is consistent; entries after the last sync point are replayed from the log.
func (r *runner) restartKilled() {
	s := r.many(3)
	r.step("restart: 3 nodes, %d batches, killed", s.batches)
	var elected, ready []time.Duration
	for range killedStarts {
		e, d := s.reviveOnce(filepath.Join(r.dir, "killed"))
		elected, ready = append(elected, e), append(ready, d)
	}
	slices.Sort(elected)
	slices.Sort(ready)
	line := r.add("restart", fmt.Sprintf("3 nodes, %d batches, killed, until all are ready", s.batches), "", sample{latencies: ready}.figures())
	line.against("until a leader is known to all", sample{latencies: elected}.figures())
	line.within("p50 under 2 s beyond the election", line.P50-line.Floor.P50, microseconds(restartTarget))
}

// killedStarts are fewer than restarts: each copies three nodes.
const killedStarts = 3

// reviveOnce commits for a moment, copies what the nodes have on disk, and opens
// nodes on the copies: how long until all know a leader, and until all are ready.
func (s *stored) reviveOnce(dir string) (elected, ready time.Duration) {
	s.runFor(manyClients, killedAfter, s.commits(s.topic, manyClients))
	s.settle()
	killed := &cluster{trial: s.trial, dir: dir, configs: slices.Clone(s.configs)}
	for i := 0; i < len(s.configs) && !s.failed(); i++ {
		killed.configs[i].DataDir = filepath.Join(dir, s.configs[i].NodeID)
		s.check(os.CopyFS(killed.configs[i].DataDir, os.DirFS(s.configs[i].DataDir)))
	}
	s.close()
	began := time.Now()
	killed.start()
	s.poll("a leader that all know", func() bool {
		return !slices.ContainsFunc(killed.nodes, func(n *raftnode.Node) bool { return n.LeaderID() == "" })
	})
	elected = time.Since(began)
	killed.awaitReady()
	ready = time.Since(began)
	killed.remove()
	s.open()
	return elected, ready
}

// killedAfter is for how long there are commits before the files are copied.
const killedAfter = 300 * time.Millisecond

// settle waits until all nodes have applied the whole log.
func (c *cluster) settle() {
	c.poll("all nodes to have applied all", func() bool {
		last := c.leader.Status().AppliedIndex
		return !slices.ContainsFunc(c.nodes, func(n *raftnode.Node) bool {
			at := n.Status()
			return at.AppliedIndex != last || at.LastIndex != c.leader.Status().LastIndex
		})
	})
}

// firstStart measures nodes on directories that are empty.
func (r *runner) firstStart() {
	r.step("restart: first start")
	s := sample{}
	for range restarts {
		began := time.Now()
		c := r.newCluster(1, r.options.stateSync())
		s = join(s, sample{latencies: []time.Duration{time.Since(began)}})
		c.remove()
	}
	line := r.add("restart", "1 node, first start on an empty directory", "", s.figures())
	line.within("p50 under 500 ms", line.P50, microseconds(startTarget))
}

// reopen closes and opens the cluster a few times and measures the opening.
func (c *cluster) reopen() (s sample) {
	for range restarts {
		c.close()
		c.timed(&s, c.open)
	}
	return s
}

// idleCores is the share of a core that three idle nodes may use.
const idleCores = 0.02

// idle measures the CPU use and log growth of idle nodes.
func (r *runner) idle() { r.onClusters(r.options.Nodes, r.idleOn) }

func (r *runner) idleOn(c *cluster) {
	r.step("idle: %s", nodesText(len(c.nodes)))
	rest := 2 * r.options.Duration
	before := used()
	first := c.leader.Status().LastIndex
	r.check(sleep.For(r.ctx, rest))
	cores := used().minus(before).cpu.Seconds() / rest.Seconds()
	logged := c.leader.Status().LastIndex - first
	line := r.add("idle", nodesText(len(c.nodes))+" at rest", "% core", Figures{Rate: 100 * cores})
	if len(c.nodes) > 1 {
		line.atMost("under 2 % of a core", 100*cores, 100*idleCores)
	}
	line.atMost("nothing is logged", float64(logged), 0)
}
