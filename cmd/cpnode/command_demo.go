package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

func demoCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run three nodes, kill the leader under load, find everything again",
		Long: `Starts a cluster of three processes on loopback, in a temporary directory. Writers
commit batches through all nodes; the leader is killed with SIGKILL and comes back;
every acknowledged batch is looked for at its offset on every node; a topic is deleted
and drained; a classic topic is turned into a diskless one; the nodes are stopped and
their files checked; a Kafka client writes a record to one node and reads it from
another. Then it serves on, to be looked at, until Ctrl-C. Exits 1 when anything of this does not hold.`,
		Example: "  cpnode demo\n  cpnode demo --once",
	}
	once := c.Flags().Bool("once", false, "end after the story")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, end := untilUnattended(cmd.Context())
		defer end()
		sayThrough(cmd, nil, end)
		dir, err := os.MkdirTemp("", "cpnode-demo-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		s := &story{out: cmd.OutOrStdout(), began: time.Now()}
		return s.tell(ctx, dir, *once)
	}
	return c
}

const (
	demoWriters = 4
	demoLoad    = 3 * time.Second // before, and again after, the leader is killed
)

var (
	demoOrders = loadTopic{id: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 1}, name: "orders", partitions: 6}
	demoAudit  = loadTopic{id: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 2}, name: "audit", partitions: 2}
)

// story is the demo under way.
type story struct {
	out     io.Writer
	began   time.Time
	cluster *cluster
	brokers []string // where Kafka's clients find the nodes, once they do
}

func (s *story) say(format string, args ...any) {
	fmt.Fprintf(s.out, "%6.1fs  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

// tell runs the demo, and fails when any of it does not hold.
func (s *story) tell(ctx context.Context, dir string, once bool) (err error) {
	s.say("starting three nodes, in processes of their own, under %s", dir)
	if s.cluster, err = startCluster(ctx, dir); err != nil {
		return err
	}
	defer s.cluster.Close()
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.say("they formed a cluster; node %s leads", leader.ID)
	for _, step := range []func(context.Context) error{s.underLoad, s.drain, s.turnDiskless, s.check, s.throughKafka} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if once {
		s.say("all of it holds")
		return nil
	}
	return s.serveOn(ctx)
}

// underLoad kills the leader while writers are at work, restarts it, and looks for
// all that was acknowledged.
func (s *story) underLoad(ctx context.Context) error {
	l, err := startLoad(ctx, s.cluster, demoWriters, demoOrders, demoAudit)
	if err != nil {
		return err
	}
	s.say("%d writers, two of them idempotent, commit to %s and %s through all nodes", demoWriters, demoOrders.name, demoAudit.name)
	if err := errors.Join(s.killLeader(ctx, l), l.finish()); err != nil {
		return err
	}
	s.say("%d files acknowledged; longest time without an acknowledgement %d ms; %d retries got the answer of an earlier attempt", l.files, l.gap.Milliseconds(), l.replayed)
	found, err := l.verify(ctx)
	if err != nil {
		return err
	}
	s.say("acknowledged = found: %d = %d batches, on every node, by linearizable and by stale reads", len(l.acked), found)
	if err := l.retryFirst(ctx); err != nil {
		return err
	}
	s.say("the first file, sent again, is answered with the same offsets")
	return nil
}

func (s *story) killLeader(ctx context.Context, l *load) error {
	if err := sleep.For(ctx, demoLoad); err != nil {
		return err
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	files, batches := l.progress()
	s.say("%d files with %d batches acknowledged; kill -9 of the leader, node %s, now", files, batches, leader.ID)
	leader.Kill()
	next, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.say("node %s leads", next.ID)
	if err := sleep.For(ctx, demoLoad); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	if err := leader.AwaitReady(ctx); err != nil {
		return err
	}
	s.say("node %s is back and has caught up", leader.ID)
	return nil
}

// drain deletes the audit topic as --now does, and forgets the files that held nothing else.
func (s *story) drain(ctx context.Context) error {
	all := s.cluster.all
	deleted, err := deleteTopic(ctx, all, demoAudit.id, true)
	if err != nil {
		return err
	}
	purged, err := purge(ctx, all, 0, io.Discard)
	if err != nil {
		return err
	}
	if purged.MoreRemain || purged.LogsPurged != deleted.LogsDeleted {
		return fmt.Errorf("%d logs were deleted, %d purged", deleted.LogsDeleted, purged.LogsPurged)
	}
	s.say("topic %s deleted and purged: %d logs, %d batches, %d files without a batch", demoAudit.name, purged.LogsPurged, purged.BatchesDeleted, purged.FilesMarked)
	forgotten, err := s.forgetFiles(ctx)
	if err != nil {
		return err
	}
	if int64(forgotten) != purged.FilesMarked {
		return fmt.Errorf("%d files were marked, %d handed out to be deleted", purged.FilesMarked, forgotten)
	}
	s.say("%d files handed out to be deleted, and forgotten", forgotten)
	return nil
}

// forgetFiles reports every file that is handed out as deleted, as a file cleaner
// does once the objects are gone.
func (s *story) forgetFiles(ctx context.Context) (forgotten int, err error) {
	for {
		doomed, err := s.cluster.all.GetFilesToDelete(ctx, &ops.GetFilesToDeleteRequest{MarkedBefore: time.Now().UnixMilli() + 1, Limit: pageRows})
		if err != nil || len(doomed.Files) == 0 {
			return forgotten, err
		}
		request := &ops.DeleteFilesRequest{ObjectKeys: nameEach(doomed.Files, func(f ops.FileToDelete) string { return f.ObjectKey })}
		if _, err := s.cluster.all.DeleteFiles(ctx, request); err != nil {
			return forgotten, err
		}
		forgotten += len(doomed.Files)
	}
}

// check stops the nodes where all have applied the same, and compares what they
// stored.
func (s *story) check(ctx context.Context) error {
	index, err := s.cluster.Settle(ctx)
	if err != nil {
		return err
	}
	s.say("all nodes have applied entry %d; stopping them to check their files", index)
	if err := s.cluster.StopAlike(ctx); err != nil {
		return err
	}
	digest, err := checkNodes(ctx, s.cluster, s.out)
	if err != nil {
		return err
	}
	s.say("three clean nodes, one digest: %s", digest)
	return nil
}

// checkNodes checks the directories of stopped nodes, prints what was found, and
// returns the digest that all share.
func checkNodes(ctx context.Context, c *cluster, w io.Writer) (digest string, err error) {
	p := printer{w: w}
	var digests []string
	for _, n := range c.nodes {
		r, err := raftnode.CheckDir(ctx, store.Child{}, n.Dir)
		if err == nil {
			err = r.Err()
		}
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n.ID, err)
		}
		t := r.State.Totals
		p.row("         "+n.ID, "clean", r.State.AppliedIndex, t.Batches, t.FilesUploaded, r.State.Digest)
		digests = append(digests, r.State.Digest)
	}
	p.table("         NODE", "STATE", "APPLIED", "BATCHES", "FILES", "DIGEST")
	if len(slices.Compact(digests)) > 1 {
		return "", errors.New("the nodes' digests differ")
	}
	return digests[0], p.err
}

// serveOn lets the nodes run until the command is ended.
func (s *story) serveOn(ctx context.Context) error {
	urls := s.cluster.URLs()
	s.say("the nodes serve on, until Ctrl-C. Try, in another terminal:")
	fmt.Fprintf(s.out, `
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

`, strings.Join(urls, ","), program, urls[0], s.brokers[0], demoGreetings)
	<-ctx.Done()
	return s.cluster.Stop()
}
