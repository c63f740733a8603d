package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// Merging leaves objects of this shape.
const (
	mergedRowBytes = 4 * mebi
	mergedRows     = 8
)

// largeState times a restart and a restore with the metadata of a large bucket. The objects themselves do not exist. It has one
// node, because three would load the state three times on the same cores.
func largeState(ctx context.Context, r *run) error {
	terabytes := size(r, 60.0, 0.06)
	r.describe("one node with the metadata of %s TB", number(terabytes))
	r.setting("rows of 4 MiB in objects of 32 MiB; the state file is in the page cache")
	p, err := r.newPeer(cpnodeName)
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.startSoleNode(ctx); err != nil {
		return err
	}
	if err := p.loadMetadata(ctx, int64(terabytes*1e12)/(mergedRows*mergedRowBytes)); err != nil {
		return err
	}
	stateBytes, err := p.gauge(ctx, `cpnode_store_file_bytes{file="state"}`)
	if err != nil {
		return err
	}
	r.note("state file", stateBytes/mebi, " MiB")

	node := p.cluster.Nodes[0]
	node.Kill()
	began := time.Now()
	if err := p.cluster.Start(ctx); err != nil {
		return err
	}
	r.note("from `kill -9` until it is ready", time.Since(began).Seconds(), " s")
	if err := p.cluster.Stop(); err != nil {
		return err
	}

	restored := filepath.Join(p.dir, "restored")
	defer os.RemoveAll(restored)
	restore := []string{"restore", "--from-bucket", "--yes", "--force", "--node-id", node.ID, "--data-dir", restored}
	took, memory, err := p.command(ctx, slices.Concat(restore, storeFlags(node))...)
	if err != nil && !strings.Contains(err.Error(), "All are missing") { // that is its last step
		return err
	}
	r.note("`restore --from-bucket`, with an empty listing for its check of objects", took.Seconds(), " s")
	r.note("its memory", float64(memory)/mebi, " MiB")
	return nil
}

func (p *peer) startSoleNode(ctx context.Context) (err error) {
	if err := p.startBucket(); err != nil {
		return err
	}
	if p.cluster, err = localcluster.New(p.run.binary, p.dir, zones[0]); err != nil {
		return err
	}
	p.closeClusterLater()
	if err := p.equip(p.cluster.Nodes[0], zones[0]); err != nil {
		return err
	}
	return p.restart(ctx)
}

// loadMetadata commits files, and then archives the state as one base.
func (p *peer) loadMetadata(ctx context.Context, files int64) error {
	const clients = 128
	f, err := p.filler(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(f.archive(ctx), f.setArchive(ctx, false)); err != nil {
		return err
	}
	all, loading := errgroup.WithContext(ctx)
	for range clients {
		all.Go(func() (err error) {
			for file := f.files.Add(1); err == nil && file <= files; file = f.files.Add(1) {
				if file%100_000 == 0 {
					fmt.Fprintf(os.Stderr, "   committing: %s of %s files\n", number(file), number(files))
				}
				_, err = f.CommitFile(loading, mergedFile(file))
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return f.setArchive(ctx, true)
}

// mergedFile has a key as long as a broker's.
func mergedFile(file int64) *ops.CommitFileRequest {
	request := &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("filler/%067d", file), Format: 1}
	for row := range int64(mergedRows) {
		partition := int32((file + row) % fillerPartitions)
		batch := ops.PlainBatch(fillerTopic, partition, mergedRowBytes/recordBytes).At(request.FileSize, mergedRowBytes)
		request.Batches = append(request.Batches, batch.Stamped(time.Now().UnixMilli()))
		request.FileSize += mergedRowBytes
	}
	return request
}
