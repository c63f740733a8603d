package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	partitions = 8  // of each topic
	perFile    = 50 // batches
	batchBytes = 100
	records    = 10 // a batch
	clients    = 16 // that load and verify
)

// The topics: one is deleted, the other stays.
var (
	gone = store.TopicID{0x60, 6: 0x40, 8: 0x80, 15: 1}
	kept = store.TopicID{0x60, 6: 0x40, 8: 0x80, 15: 2}
)

// load is what was committed: file by file, a third with batches of the one topic, a
// third with batches of the other, a third with both.
type load struct {
	client  *api.Client
	objects *objects
	files   atomic.Int64 // given a number so far

	mu       sync.Mutex
	expected [partitions]map[int64]place // of the kept topic, by base offset
	keep     map[int]bool                // files that a batch of the kept topic lies in
}

// place is where a batch lies.
type place struct{ file, batch int }

func newLoad(client *api.Client, objects *objects) *load {
	l := &load{client: client, objects: objects, keep: map[int]bool{}}
	for p := range l.expected {
		l.expected[p] = map[int64]place{}
	}
	return l
}

func (l *load) createTopics(ctx context.Context) {
	r := &ops.CreateTopicsRequest{}
	for name, id := range map[string]store.TopicID{"gone": gone, "kept": kept} {
		r.Topics = append(r.Topics, ops.CreateTopic{TopicID: id, TopicName: name, NumPartitions: partitions, Config: map[string]string{}})
	}
	for i, t := range must.Get(l.client.CreateTopics(ctx, r)).Topics {
		must.Hold(t.Error == ops.None, "create topic %s: %s", r.Topics[i].TopicName, t.Error)
	}
}

// A topicsOf says whose batches lie in a file.
type topicsOf func(file, batch int) store.TopicID

// mixed is a third of the files for each topic, and a third for both.
func mixed(file, batch int) store.TopicID {
	if file%3 == 0 || file%3 == 1 && batch%2 == 0 {
		return gone
	}
	return kept
}

func onlyKept(int, int) store.TopicID { return kept }

// fill puts and commits so many files, several at a time.
func (l *load) fill(ctx context.Context, files int, of topicsOf) {
	inParallel(ctx, files, func(ctx context.Context, _ int) { l.file(ctx, of) })
}

// inParallel has the clients take so many steps, until one fails.
func inParallel(ctx context.Context, steps int, step func(ctx context.Context, i int)) {
	group, going := errgroup.WithContext(ctx)
	group.SetLimit(clients)
	for i := 0; i < steps && going.Err() == nil; i++ {
		group.Go(func() error { return must.Try(func() { step(going, i) }) })
	}
	must.Do(cmp.Or(group.Wait(), ctx.Err()))
}

// file puts an object and commits it, which took so long.
func (l *load) file(ctx context.Context, of topicsOf) (took time.Duration) {
	file := int(l.files.Add(1)) - 1
	data := object(file)
	must.Do(l.objects.Put(ctx, key(file), bytes.NewReader(data), int64(len(data))))
	r := &ops.CommitFileRequest{ObjectKey: key(file), Format: 1, FileSize: int64(len(data))}
	for b := range perFile {
		r.Batches = append(r.Batches, ops.PlainBatch(of(file, b), int32(b%partitions), records).
			At(int64(b)*batchBytes, batchBytes).Stamped(time.Now().UnixMilli()))
	}
	began := time.Now()
	answer := must.Get(l.client.CommitFile(ctx, r))
	took = time.Since(began)
	l.committed(file, answer)
	return took
}

// committed notes where the batches of the kept topic are to be found.
func (l *load) committed(file int, answer *ops.CommitFileResponse) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, b := range answer.Batches {
		must.Hold(b.Error == ops.None, "commit: %s", b.Error)
		if b.TopicID == kept {
			l.expected[b.Partition][b.AssignedBaseOffset] = place{file, i}
			l.keep[file] = true
		}
	}
}

func key(file int) string { return fmt.Sprintf("wal/%02d/%06d", file%100, file) }

// object is the bytes of a file: each batch has its own.
func object(file int) []byte {
	data := make([]byte, 0, perFile*batchBytes)
	for b := range perFile {
		sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(file)<<32|uint64(b)))
		data = append(data, bytes.Repeat(sum[:], batchBytes/len(sum)+1)[:batchBytes]...)
	}
	return data
}

// verify finds every batch of the kept topic where it was committed, and no other, and
// compares the bytes of all objects that hold one.
func (l *load) verify(ctx context.Context) (batches int) {
	for p := range l.expected {
		must.In(fmt.Sprint("partition ", p), func() { l.verifyPartition(ctx, int32(p)) })
		batches += len(l.expected[p])
	}
	files := slices.Collect(maps.Keys(l.keep))
	inParallel(ctx, len(files), func(ctx context.Context, i int) { l.verifyObject(ctx, files[i]) })
	return batches
}

func (l *load) verifyPartition(ctx context.Context, partition int32) {
	const most, page = 1 << 30, 5000
	next, found := int64(0), 0
	for {
		answer := must.Get(l.client.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: most, MaxBatchesPerPartition: page,
			Requests: []ops.FindBatches{{TopicID: kept, Partition: partition, StartingOffset: next, MaxPartitionFetchBytes: most}}}))
		a := answer.Responses[0]
		for _, b := range a.Batches {
			at, ok := l.expected[partition][b.BaseOffset]
			must.Hold(ok && b.BaseOffset == next && b.ObjectKey == key(at.file) &&
				b.ByteOffset == int64(at.batch)*batchBytes && b.ByteSize == batchBytes,
				"at offset %d there is %+v", next, b)
			next = b.LastOffset + 1
			found++
		}
		if a.Error != ops.None || next == a.HighWatermark || len(a.Batches) == 0 {
			must.Hold(a.Error == ops.None && next == a.HighWatermark && found == len(l.expected[partition]),
				"%d of %d batches found up to offset %d of %d: %s", found, len(l.expected[partition]), next, a.HighWatermark, a.Error)
			return
		}
	}
}

func (l *load) verifyObject(ctx context.Context, file int) {
	r := must.Get(l.objects.Get(ctx, key(file)))
	defer r.Close()
	must.Hold(bytes.Equal(must.Get(io.ReadAll(r)), object(file)), "object %s: its bytes are not those that were put", key(file))
}

// doomed is how many of the objects are there that no batch refers to any more.
func (l *load) doomed(there map[string]bool) int {
	n := len(there)
	for file := range l.keep {
		if there[key(file)] {
			n--
		}
	}
	return n
}

// verifyStore demands that the store holds the objects that are referred to and no
// others.
func (l *load) verifyStore(ctx context.Context) {
	there := must.Get(l.objects.keys(ctx))
	for file := range l.keep {
		must.Hold(there[key(file)], "object %s is gone, and batches refer to it", key(file))
	}
	n := l.doomed(there)
	must.Hold(n == 0, "%d objects are left that nobody refers to", n)
}
