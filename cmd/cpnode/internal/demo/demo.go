// Package demo is `cpnode demo`: it runs three local nodes, kills the leader under load, deletes all disks, and
// verifies that nothing acknowledged is lost. End-to-end tests reuse its [Load] and [CheckNodes].
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const (
	demoWriters = 4
	pageFiles   = 1000
	demoLoad    = 3 * time.Second // before, and again after, the leader is killed
)

var (
	ordersTopic = Topic{ID: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 1}, Name: "orders", Partitions: 6}
	auditTopic  = Topic{ID: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 2}, Name: "audit", Partitions: 2}
)

// Options configure Run.
type Options struct {
	Out     io.Writer // receives the narration
	Once    bool      // return after the last step instead of serving until the context ends
	Program string    // the command name in the suggested commands
	// FormatEvent formats a watch event, ending with one line per partition.
	FormatEvent func(*ops.WatchEvent) []string
}

// Run runs the demo in a temporary directory, and fails if any of its checks does. The nodes are
// child processes of this executable, which must be cpnode.
func Run(ctx context.Context, o Options) error {
	dir, err := os.MkdirTemp("", "cpnode-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &runner{Options: o, began: time.Now()}
	return s.run(ctx, dir)
}

// runner is a running demo.
type runner struct {
	Options
	began   time.Time
	cluster *cluster
	objects string   // the directory of the object store, once they have one
	brokers []string // the nodes' Kafka addresses, once they listen

	storeFlags []string // give a node or a restore the object store
}

func (s *runner) logf(format string, args ...any) {
	fmt.Fprintf(s.Out, "%6.1fs  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

func (s *runner) run(ctx context.Context, dir string) (err error) {
	s.logf("starting three node processes in %s", dir)
	if s.cluster, err = startCluster(ctx, dir); err != nil {
		return err
	}
	defer s.cluster.Close()
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.logf("they formed a cluster; node %s leads", leader.ID)
	for _, step := range []func(context.Context) error{s.underLoad, s.drain, s.turnDiskless, s.check, s.throughKafka, s.loseAllDisks} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if s.Once {
		s.logf("all checks passed")
		return nil
	}
	return s.serveOn(ctx)
}

// underLoad kills and restarts the leader under load, and verifies all acknowledged batches.
func (s *runner) underLoad(ctx context.Context) error {
	l, err := StartLoad(ctx, s.cluster.Cluster, demoWriters, ordersTopic, auditTopic)
	if err != nil {
		return err
	}
	s.logf("%d writers, two of them idempotent, commit to %s and %s through all nodes", demoWriters, ordersTopic.Name, auditTopic.Name)
	if err := errors.Join(s.killLeader(ctx, l), l.Finish()); err != nil {
		return err
	}
	s.logf("%d files acknowledged; longest time without an acknowledgement %d ms; %d retries were deduplicated",
		l.files, l.gap.Milliseconds(), l.replayed)
	found, err := l.Verify(ctx)
	if err != nil {
		return err
	}
	s.logf("acknowledged = found: %d = %d batches, on every node, by linearizable and by stale reads", len(l.acked), found)
	if err := l.RetryFirst(ctx); err != nil {
		return err
	}
	s.logf("a retry of the first commit returns the same offsets")
	return nil
}

func (s *runner) killLeader(ctx context.Context, l *Load) error {
	if err := sleep.For(ctx, demoLoad); err != nil {
		return err
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	files, batches := l.Progress()
	s.logf("%d files with %d batches acknowledged; kill -9 of the leader, node %s, now", files, batches, leader.ID)
	leader.Kill()
	next, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.logf("node %s leads", next.ID)
	if err := sleep.For(ctx, demoLoad); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	if err := leader.AwaitReady(ctx); err != nil {
		return err
	}
	s.logf("node %s is back and has caught up", leader.ID)
	return nil
}

// drain deletes and purges the audit topic, and removes the files that are left unreferenced.
func (s *runner) drain(ctx context.Context) error {
	all := s.cluster.all
	trashed, err := all.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{auditTopic.ID}, Now: true})
	if err != nil {
		return err
	}
	deleted := trashed.Topics[0]
	purged, err := s.purge(ctx)
	if err != nil {
		return err
	}
	if purged.MoreRemain || purged.LogsPurged != deleted.LogsDeleted {
		return fmt.Errorf("%d logs were deleted, %d purged", deleted.LogsDeleted, purged.LogsPurged)
	}
	s.logf("topic %s deleted and purged: %d logs, %d batches, %d unreferenced files",
		auditTopic.Name, purged.LogsPurged, purged.BatchesDeleted, purged.FilesMarked)
	forgotten, err := s.forgetFiles(ctx)
	if err != nil {
		return err
	}
	if int64(forgotten) != purged.FilesMarked {
		return fmt.Errorf("%d files were marked, %d listed for deletion", purged.FilesMarked, forgotten)
	}
	s.logf("%d unreferenced files deleted", forgotten)
	return nil
}

// purge purges the deleted logs until none is left or no progress is made, and returns the totals.
func (s *runner) purge(ctx context.Context) (total ops.PurgeDeletedLogsResponse, _ error) {
	const batchesPerRequest = 10_000
	for {
		part, err := s.cluster.all.PurgeDeletedLogs(ctx, &ops.PurgeDeletedLogsRequest{MaxBatches: batchesPerRequest})
		if err != nil {
			return total, err
		}
		total.BatchesDeleted += part.BatchesDeleted
		total.LogsPurged += part.LogsPurged
		total.FilesMarked += part.FilesMarked
		total.MoreRemain = part.MoreRemain
		if !part.MoreRemain || part.BatchesDeleted+part.LogsPurged == 0 {
			return total, nil
		}
	}
}

// forgetFiles reports all deletable files as deleted, as the file cleaner does after deleting their objects.
func (s *runner) forgetFiles(ctx context.Context) (forgotten int, err error) {
	for {
		deletable, err := s.cluster.all.GetFilesToDelete(ctx,
			&ops.GetFilesToDeleteRequest{MarkedBefore: time.Now().UnixMilli() + 1, Limit: pageFiles})
		if err != nil || len(deletable.Files) == 0 {
			return forgotten, err
		}
		request := &ops.DeleteFilesRequest{}
		for _, f := range deletable.Files {
			request.ObjectKeys = append(request.ObjectKeys, f.ObjectKey)
		}
		if _, err := s.cluster.all.DeleteFiles(ctx, request); err != nil {
			return forgotten, err
		}
		forgotten += len(deletable.Files)
	}
}

// check stops the nodes at the same applied index and compares their states.
func (s *runner) check(ctx context.Context) error {
	index, err := s.cluster.Settle(ctx)
	if err != nil {
		return err
	}
	s.logf("all nodes have applied entry %d; stopping them to check their files", index)
	if err := s.cluster.StopAlike(ctx); err != nil {
		return err
	}
	digest, err := CheckNodes(ctx, s.cluster.Cluster, s.Out)
	if err != nil {
		return err
	}
	s.logf("three clean nodes, one digest: %s", digest)
	return nil
}

// CheckNodes checks the data directories of stopped nodes, prints the results, and returns their common digest.
func CheckNodes(ctx context.Context, c *localcluster.Cluster, w io.Writer) (digest string, err error) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "         NODE\tSTATE\tAPPLIED\tBATCHES\tFILES\tDIGEST")
	var digests []string
	for _, n := range c.Nodes {
		r, err := raftnode.CheckDir(ctx, store.Child{}, n.Dir)
		if err == nil {
			err = r.Err()
		}
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n.ID, err)
		}
		t := r.State.Totals
		fmt.Fprintf(table, "         %s\tclean\t%d\t%d\t%d\t%s\n", n.ID, r.State.AppliedIndex, t.Batches, t.FilesUploaded, r.State.Digest)
		digests = append(digests, r.State.Digest)
	}
	if err := table.Flush(); err != nil {
		return "", err
	}
	if len(slices.Compact(digests)) > 1 {
		return "", errors.New("the nodes' digests differ")
	}
	return digests[0], nil
}

// serveOn keeps the nodes running until ctx ends.
func (s *runner) serveOn(ctx context.Context) error {
	urls := s.cluster.URLs()
	s.logf("the nodes keep running until Ctrl-C. Try, in another terminal:")
	fmt.Fprintf(s.Out, `
  kcat -b %[4]s -t %[5]s -C -e
  export CPNODE_ENDPOINTS=%[1]s
  %[2]s topic list
  %[2]s topic describe orders
  %[2]s files list --limit 5
  %[2]s switch status
  %[2]s switch watch --from-index 0
  curl %[3]s/readyz
  curl %[3]s/metrics
  curl %[3]s/openapi.json

Or open %[3]s/ui in a browser.

`, strings.Join(urls, ","), s.Program, urls[0], s.brokers[0], greetingsTopic)
	<-ctx.Done()
	return s.cluster.Stop()
}
