package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/must"
)

// checkArchive demands that the archive, after all faults, replays to the cluster's final digest, and that only
// objects which were damaged on purpose are missing.
func (r *running) checkArchive(ctx context.Context) {
	if r.store == nil {
		return
	}
	if r.bucket != nil {
		r.bucket.SetHook(nil)
	}
	client := must.Get(r.cluster.Client())
	defer client.Close()
	final, damaged := must.Get(cluster.State(ctx, client)), r.damagedObjects(ctx, client)
	// Checkpoints and the archive's own entries are archived only with the next change.
	must.Get(client.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: store.TopicID{0xe0, 15: 1}, TopicName: "end", NumPartitions: 1}}}))
	must.Retry(ctx, "the archiver", func() { must.Do(cluster.RunWorker(ctx, client, "archiver")) })
	v := must.Get(cluster.VerifyArchive(ctx, r.binaryPath(), slices.Concat(r.storeFlags, []string{"--to", fmt.Sprint(final.AppliedIndex)})...))
	must.Do(v.State.Err())
	must.Hold(v.Point.Digest == final.Digest, "the archive replays to digest %s at index %d, and the cluster had %s", v.Point.Digest, final.AppliedIndex, final.Digest)
	must.Hold(v.Objects.Checked && v.Objects.Missing == damaged, "archive verify misses other objects than the %d that were lost or truncated on purpose: %+v", damaged, v.Objects)
	fmt.Fprintf(r.out, "the archive replays to the final digest at index %d; of its %d objects, %d were lost or truncated on purpose, and the others exist\n",
		final.AppliedIndex, v.Objects.Needed, damaged)
}

// damagedObjects counts the live files whose objects were lost or truncated on purpose.
func (r *running) damagedObjects(ctx context.Context, client *api.Client) (n int64) {
	for after := ""; r.clients != nil; {
		page := must.Get(client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 1000, State: "uploaded"}))
		for _, f := range page.Files {
			if r.clients.Lost(f.ObjectKey) || strings.HasPrefix(f.ObjectKey, r.prefix+kafka.FragileFolder) && must.Get(r.store.Stat(ctx, f.ObjectKey)).Size != f.Size {
				n++
			}
		}
		if after = page.Next; after == "" {
			break
		}
	}
	return n
}
