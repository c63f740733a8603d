package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

const (
	demoWriters = 4
	pageFiles   = 1000
)

var (
	ordersTopic = Topic{ID: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 1}, Name: "orders", Partitions: 6}
	auditTopic  = Topic{ID: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 2}, Name: "audit", Partitions: 2}
)

// controlPlaneHints are the commands to try on nodes without Kafka. See [runner.serveOn] for its arguments.
const controlPlaneHints = `  %[1]s topic describe orders
  %[1]s files list --limit 5
  %[1]s switch status
  %[1]s switch watch --from-index 0
  curl %[2]s/openapi.json
`

// showControlPlane calls the operations directly, as a broker that embeds cpnode would.
func (s *runner) showControlPlane(ctx context.Context) error {
	return inOrder(ctx, s.start, s.underLoad, s.drain, s.turnDiskless, s.check, s.cluster.Start)
}

// underLoad kills and restarts the leader under load, and verifies all acknowledged batches.
func (s *runner) underLoad(ctx context.Context) error {
	l, err := StartLoad(ctx, s.cluster.Cluster, demoWriters, ordersTopic, auditTopic)
	if err != nil {
		return err
	}
	s.logf("%d writers, two of them idempotent, commit to %s and %s through all nodes", demoWriters, ordersTopic.Name, auditTopic.Name)
	progress := func() string {
		files, batches := l.Progress()
		return fmt.Sprintf("%d files with %d batches", files, batches)
	}
	if err := errors.Join(s.killLeader(ctx, progress), l.Finish()); err != nil {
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
