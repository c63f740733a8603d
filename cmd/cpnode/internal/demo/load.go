package demo

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

// Load is a set of running writers and the batches acknowledged to them.
type Load struct {
	cluster *cluster
	topics  []Topic
	stopped atomic.Bool
	writers *errgroup.Group
	failed  <-chan struct{} // closed when a writer fails

	mu       sync.Mutex
	acked    map[ackedBatch]string // -> object key
	first    *ops.CommitFileRequest
	response *ops.CommitFileResponse // to first
	files    int
	replayed int // commits that were deduplicated retries
	lastAck  time.Time
	gap      time.Duration // longest time without an acknowledgement
}

// Topic is a topic that the load writes to. Each file has one batch per partition.
type Topic struct {
	ID         store.TopicID
	Name       string
	Partitions int32
}

type ackedBatch struct {
	log    store.LogKey
	offset int64
}

const (
	loadRecords   = 10  // per batch
	loadBatchSize = 512 // bytes
)

// StartLoad creates the topics and starts the writers.
func StartLoad(ctx context.Context, processes *localcluster.Cluster, writers int, topics ...Topic) (*Load, error) {
	c, err := connect(processes)
	if err != nil {
		return nil, err
	}
	l := &Load{cluster: c, topics: topics, acked: map[ackedBatch]string{}, lastAck: time.Now()}
	for _, t := range topics {
		created, err := c.all.CreateTopics(ctx,
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: t.ID, TopicName: t.Name, NumPartitions: t.Partitions}}})
		if err == nil {
			err = refused("topic "+t.Name, created.Topics[0].Error)
		}
		if err != nil {
			return nil, err
		}
	}
	l.writers, ctx = errgroup.WithContext(ctx)
	l.failed = ctx.Done()
	for id := range writers {
		w := &writer{load: l, id: id, sequences: map[store.LogKey]int32{}}
		l.writers.Go(func() error { return w.run(ctx) })
	}
	return l, nil
}

// Finish stops the writers and waits until their last commits are acknowledged.
func (l *Load) Finish() error {
	l.stopped.Store(true)
	return l.writers.Wait()
}

// Progress counts the files and batches acknowledged so far.
func (l *Load) Progress() (files, batches int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.files, len(l.acked)
}

// LongestGap is the longest time so far without any acknowledgement.
func (l *Load) LongestGap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gap
}

// AwaitFiles waits until the given number of files is acknowledged, or a writer fails.
func (l *Load) AwaitFiles(ctx context.Context, files int) error {
	return localcluster.Eventually(ctx, "files to be acknowledged", func() (bool, error) {
		select {
		case <-l.failed:
			return false, l.writers.Wait()
		default:
		}
		n, _ := l.Progress()
		return n >= files, nil
	})
}

// refused turns an error code into an error.
func refused(what string, code ops.Code) error {
	if code == ops.None {
		return nil
	}
	return fmt.Errorf("%s: %s", what, code)
}

// writer commits files sequentially. Writers with an even ID are idempotent producers.
type writer struct {
	load      *Load
	id        int
	files     int
	attempts  int
	sequences map[store.LogKey]int32 // next, by log
}

func (w *writer) run(ctx context.Context) error {
	for !w.load.stopped.Load() {
		if err := w.commitOne(ctx); err != nil {
			return fmt.Errorf("writer %d: %w", w.id, err)
		}
		w.files++
	}
	return nil
}

// commitOne retries one commit on each node in turn, with the same object key, until it is acknowledged.
func (w *writer) commitOne(ctx context.Context) error {
	request := w.file()
	var response *ops.CommitFileResponse
	err := localcluster.Eventually(ctx, "the acknowledgement of "+request.ObjectKey, func() (_ bool, err error) {
		node := w.load.cluster.nodes[(w.id+w.attempts)%len(w.load.cluster.nodes)]
		w.attempts++
		response, err = node.client.CommitFile(ctx, request)
		if errors.Is(err, &ops.Error{Code: ops.InvalidRequest}) {
			return false, err
		}
		return err == nil, nil
	})
	if err != nil {
		return err
	}
	return w.load.acknowledge(request, response)
}

// file is the writer's next file: a batch for each partition of one of the topics
// in turn.
func (w *writer) file() *ops.CommitFileRequest {
	topic := w.load.topics[w.files%len(w.load.topics)]
	r := &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("wal/writer-%d/%06d", w.id, w.files), Format: 1, UploaderBrokerID: int32(w.id)}
	for p := range topic.Partitions {
		b := ops.PlainBatch(topic.ID, p, loadRecords).At(r.FileSize, loadBatchSize).Stamped(time.Now().UnixMilli())
		if w.id%2 == 0 {
			log := store.LogKey{Topic: topic.ID, Partition: p}
			b = b.From(int64(w.id), 0, w.sequences[log])
			w.sequences[log] += loadRecords
		}
		r.Batches = append(r.Batches, b)
		r.FileSize += loadBatchSize
	}
	return r
}

// acknowledge records a response. A failed batch or an offset that was assigned twice is an error.
func (l *Load) acknowledge(r *ops.CommitFileRequest, a *ops.CommitFileResponse) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.files, l.gap, l.lastAck = l.files+1, max(l.gap, now.Sub(l.lastAck)), now
	if l.first == nil {
		l.first, l.response = r, a
	}
	if a.Replayed {
		l.replayed++
	}
	for _, b := range a.Batches {
		if b.Error != ops.None || b.Duplicate {
			return fmt.Errorf("a batch of %s: %s, duplicate %t", r.ObjectKey, b.Error, b.Duplicate)
		}
		at := ackedBatch{store.LogKey{Topic: b.TopicID, Partition: b.Partition}, b.AssignedBaseOffset}
		if other, taken := l.acked[at]; taken {
			return fmt.Errorf("offset %d of partition %d given to %s and to %s", at.offset, at.log.Partition, other, r.ObjectKey)
		}
		l.acked[at] = r.ObjectKey
	}
	return nil
}
