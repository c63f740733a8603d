package tables

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The faults in this file lose all disks under load, right after the leader has deleted files.

const fromBucket = "--from-bucket"

func (s *scenario) restoreNewest(ctx context.Context) {
	s.awaitDeletion(ctx)
	s.Cluster.Close()
	s.restore(ctx, nil, fromBucket, "--yes")
}

// restoreOldest restores the floor of the archive.
func (s *scenario) restoreOldest(ctx context.Context) {
	hasTable := must.Get(must.Get(s.Cluster.Leader(ctx)).Ask(ctx)).AppliedIndex
	must.RetryWithin(ctx, longPatience, "a floor that has the table", func() {
		floor := must.Get(must.Get(s.Cluster.Leader(ctx)).Metrics(ctx))["cpnode_archive_floor_index"]
		must.Hold(uint64(floor) >= hasTable, "it is at %.0f, below %d", floor, hasTable)
	})
	s.awaitDeletion(ctx)
	s.Cluster.Close()
	archives := must.Get(archive.Inspect(ctx, s.Objects))
	owner := slices.IndexFunc(archives, func(a archive.Summary) bool { return !a.Ended && len(a.Ranges) > 0 })
	must.Hold(owner >= 0, "no archive can be restored: %+v", archives)
	s.restore(ctx, nil, fromBucket, "--yes", "--to", fmt.Sprint(archives[owner].Ranges[0].First))
}

// restoreStale restores an archive that has taken no segment for so long that only its floor has kept the files of its state.
func (s *scenario) restoreStale(ctx context.Context) {
	s.awaitDeletion(ctx)
	s.Bucket.SetHook(func(r s3sim.Request) (f s3sim.Fault) {
		if r.Method == http.MethodPut && ops.IsArchiveKey(r.Key) && !strings.Contains(r.Key, "/tables/") {
			f.Status = http.StatusServiceUnavailable
		}
		return f
	})
	must.Sleep(ctx, sweepTime)
	s.Cluster.Close()
	s.Bucket.SetHook(nil)
	s.restore(ctx, nil, fromBucket, "--yes")
}

// restoreBackup restores a backup that is so old that only its hold has kept its files.
func (s *scenario) restoreBackup(ctx context.Context) {
	s.awaitDeletion(ctx)
	backup := filepath.Join(must.Get(os.MkdirTemp(s.Dir, "backup-")), "state.cpnode")
	endpoints := strings.Join(s.Cluster.URLs(), ",")
	must.Do(cluster.RunJSON(ctx, new(any), s.Binary(), "backup", backup, "--keep", "1h", "--endpoints", endpoints))
	must.Sleep(ctx, sweepTime)
	s.Cluster.Close()
	s.restore(ctx, s.claim, backup)
}

// claim demands that a cluster leaves the folder as it is while the cluster is read-only, and then makes it the owner.
func (s *scenario) claim(ctx context.Context, before paths) {
	must.Sleep(ctx, sweepTime)
	if now := s.files.list(ctx); !maps.Equal(now, before) {
		s.violations.Add(NotOwner, "the folder had %d files, and has %d", len(before), len(now))
	}
	must.Retry(ctx, "the claim", func() { must.Get(s.Control.ArchiveClaim(ctx, &api.ArchiveClaimRequest{})) })
	must.Retry(ctx, "the end of the hold", func() { must.Get(s.Control.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{All: true})) })
}

// restore reads the table of the restored state before the cluster starts, and compares it with the restored topic. started, unless
// it is nil, gets the files that the folder had then.
func (s *scenario) restore(ctx context.Context, started func(context.Context, paths), source ...string) {
	s.clients.stop()
	var t *ops.DescribeTableResponse
	var rows []row
	s.RestoreFrom(ctx, source, func() {
		ShortenRetention(s.Cluster)
		t = s.tableIn(s.Nodes[0].Dir)
		s.markers.forgetAfter(t)
		s.Say("  the restored table is at version %d, which is %.1f s old", t.Version, time.Since(time.UnixMilli(t.CommittedAt)).Seconds())
		if t.Version > 0 {
			s.requireFiles(t, must.Try(func() { rows = s.files.rows(ctx, s.load(ctx, t)) }))
		}
	}, pace)
	// The restored node has started without peers. It needs them if a fault wipes it.
	s.Nodes[0].Flags = slices.Concat(s.Nodes[0].Flags, []string{"--peers", localcluster.Peers(s.Nodes...)})
	if started != nil {
		started(ctx, s.files.listed)
	}
	s.clients = startClients(ctx, s.KafkaAddrs(), &s.values)
	s.checkRows(ctx, t, rows)
	s.counts[restores]++
	s.check(ctx)
}

// tableIn describes the table in the data directory of a stopped node. It opens a copy, since opening may write.
func (s *scenario) tableIn(dataDir string) (t *ops.DescribeTableResponse) {
	copied := dataDir + ".state"
	must.Do(os.WriteFile(copied, must.Get(os.ReadFile(filepath.Join(dataDir, datadir.StateFile))), 0o600))
	state := must.Get(store.Open(copied, store.Options{Child: store.Child{Command: s.Binary()}}))
	defer state.Close() //nolint:errcheck // only read
	must.Do(state.View(func(tx *store.ReadTx) error {
		response, err := (&ops.DescribeTableRequest{TopicName: topic}).Query(tx, ops.Limits{})
		t, _ = response.(*ops.DescribeTableResponse)
		return err
	}))
	must.Hold(t.Error == ops.None, "the restored state has no table")
	return t
}
