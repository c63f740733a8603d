package general

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// checkArchive demands that the archive, after all faults, replays to the cluster's final digest, and that only
// objects which were never put, or were damaged on purpose, are missing.
func (r *running) checkArchive(ctx context.Context) {
	if r.Objects == nil {
		return
	}
	if r.Bucket != nil {
		r.Bucket.SetHook(nil)
	}
	client := must.Get(r.Cluster.Client())
	defer client.Close()
	settled := must.Get(r.Cluster.Settle(ctx))
	final, absent := must.Get(cluster.State(ctx, client, settled)), r.absentObjects(ctx, client)
	// Checkpoints and the archive's own entries are archived only with the next change.
	must.Get(client.CreateTopics(ctx, &ops.CreateTopicsRequest{
		Topics: []ops.CreateTopic{{TopicID: store.TopicID{0xe0, 15: 1}, TopicName: "end", NumPartitions: 1}},
	}))
	must.Retry(ctx, "the archiver", func() { must.Do(cluster.RunWorker(ctx, client, "archiver")) })
	v := must.Get(cluster.VerifyArchive(ctx, r.Binary(), slices.Concat(r.StoreFlags, []string{"--to", fmt.Sprint(final.AppliedIndex)})...))
	must.Do(v.State.Err())
	must.Hold(v.Point.Digest == final.Digest, "the archive replays to digest %s at index %d, and the cluster had %s",
		v.Point.Digest, final.AppliedIndex, final.Digest)
	must.Hold(v.Objects.Checked && v.Objects.Missing == absent,
		"archive verify misses %d objects, and %d were never put or were damaged on purpose %s",
		v.Objects.Missing, absent, v.Objects.Problem)
	fmt.Fprintf(r.Out,
		"the archive replays to the final digest at index %d; of its %d objects, %d were never put or were damaged on purpose, "+
			"and the others exist\n",
		final.AppliedIndex, v.Objects.Needed, absent)
}

// absentObjects counts the live files whose objects are absent or truncated on purpose.
func (r *running) absentObjects(ctx context.Context, client *api.Client) (n int64) {
	for after := ""; ; {
		page := must.Get(client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"}))
		for _, f := range page.Files {
			if r.absent(ctx, f) {
				n++
			}
		}
		if after = page.Next; after == "" {
			return n
		}
	}
}

func (r *running) absent(ctx context.Context, f ops.FileInfo) bool {
	if r.clients != nil && strings.HasPrefix(f.ObjectKey, r.prefix+kafka.FragileFolder) {
		return r.clients.Lost(f.ObjectKey) || must.Get(r.Objects.Stat(ctx, f.ObjectKey)).Size != f.Size
	}
	// Of the control plane's clients, only owners put the objects that they commit.
	return !ops.IsBrokerKey(f.ObjectKey) && !strings.HasPrefix(f.ObjectKey, workload.OwnedPrefix)
}
