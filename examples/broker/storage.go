package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
	"github.com/cpnode/cpnode/switch/remotestore"
	"github.com/cpnode/cpnode/switch/segmentlog"
)

// openSharedTiers opens two directories, which stand for buckets that all brokers share.
func (b *broker) openSharedTiers(dir string) error {
	objectDir, remoteDir := filepath.Join(dir, "objects"), filepath.Join(dir, "remote")
	if err := errors.Join(os.Mkdir(objectDir, 0o700), os.Mkdir(remoteDir, 0o700)); err != nil {
		return err
	}
	objects, err := objectstore.OpenDirectory(objectDir)
	if err != nil {
		return err
	}
	b.closers = append(b.closers, objects.Close)
	b.diskless = &diskless{b.plane, objects}
	if b.remote, err = remotestore.Open(remoteDir); err != nil {
		return err
	}
	b.closers = append(b.closers, b.remote.Close)
	b.view = remotestore.NewView(b.remote)
	return nil
}

// upload copies the closed segments of the local log to remote storage. The seal has closed the last classic one.
func (b *broker) upload(ctx context.Context) error {
	var files []*segmentlog.SegmentFile
	err := b.gate.WithLog(orders, func(log switchover.LocalLog) error { // holds a lock, so it only opens the files
		segments := log.Segments()
		for _, s := range segments[:len(segments)-1] {
			file, err := log.(*segmentlog.Log).OpenSegment(s.Base)
			if err != nil {
				return err
			}
			files = append(files, file)
		}
		return nil
	})
	for _, file := range files {
		if err == nil {
			err = b.remote.Upload(ctx, orders, file)
		}
		err = errors.Join(err, file.Close())
	}
	return errors.Join(err, b.view.Refresh(ctx, orders))
}

// diskless stores records in objects. The control plane assigns their offsets when an object is committed.
type diskless struct {
	plane   *api.Embedded
	objects objectstore.Store
}

// append gives one record an object of its own. A real broker combines the batches of all its producers.
func (d *diskless) append(ctx context.Context, ref ops.LogRef, record []byte) error {
	key, size := "wal/"+rand.Text(), int64(len(record))
	if err := d.objects.Put(ctx, key, bytes.NewReader(record), size); err != nil {
		return err
	}
	response, err := d.plane.CommitFile(ctx, &ops.CommitFileRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: brokerID, FileSize: size,
		Batches: []ops.CommitBatch{ops.PlainBatch(ref.TopicID, ref.Partition, 1).At(0, size).Stamped(time.Now().UnixMilli())},
	})
	if err == nil && response.Batches[0].Error != ops.None {
		err = fmt.Errorf("commit-file: %s", response.Batches[0].Error)
	}
	return err
}

// Read implements switchover.DisklessLog.
func (d *diskless) Read(ctx context.Context, ref ops.LogRef, offset int64, maxBytes int) ([]switchover.Batch, int64, error) {
	query := ops.FindBatches{TopicID: ref.TopicID, Partition: ref.Partition, StartingOffset: offset, MaxPartitionFetchBytes: int32(maxBytes)}
	response, err := d.plane.FindBatches(ctx, &ops.FindBatchesRequest{Requests: []ops.FindBatches{query}, FetchMaxBytes: int32(maxBytes)})
	if err != nil {
		return nil, 0, err
	}
	found := response.Responses[0]
	if found.Error != ops.None {
		return nil, 0, fmt.Errorf("find-batches: %s", found.Error)
	}
	var batches []switchover.Batch
	for _, row := range found.Batches {
		payload, err := objectstore.GetRange(ctx, d.objects, row.ObjectKey, row.ByteOffset, row.ByteSize)
		if err != nil {
			return nil, 0, err
		}
		batches = append(batches, switchover.Batch{BaseOffset: row.BaseOffset, Records: 1, Payload: payload})
	}
	return batches, found.HighWatermark, nil
}
