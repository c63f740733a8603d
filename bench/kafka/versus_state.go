package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

// rowFlow writes so few records to each partition that every record is a batch, and a row of the state.
func (p *peer) rowFlow(ctx context.Context, partitions int, perSecond int64, warmUp time.Duration) (countedFlow, error) {
	zone, err := p.followerZone(ctx)
	if err != nil {
		return countedFlow{}, err
	}
	l, err := p.live(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: []string{zone}})
	if err != nil {
		return countedFlow{}, err
	}
	f, err := l.warmFlow(ctx, "rows", perSecond, size(p.run, warmUp, time.Second), p.run.length(15*time.Second, time.Second))
	p.run.reportRate(f.written, f.offered)
	return f, err
}

// versusDisk has a long warm-up, because the pages of a partition are rewritten whole only once it has a history.
func versusDisk(ctx context.Context, r *run) error {
	partitions := size(r, 2000, 100)
	r.describe("two batches a second for each of %s partitions", number(partitions))
	var written turns
	err := r.versus(ctx, func(ctx context.Context, p *peer) error {
		f, err := p.rowFlow(ctx, partitions, 2*int64(partitions), 25*time.Second)
		written.add(p, ratio(f.mostWritten(), int64(len(f.produce))))
		return err
	})
	if err != nil {
		return err
	}
	r.compare(written.means(" B").capped("bytes to a node's disk for a batch, "+number(partitions)+" busy partitions", 600))
	return nil
}

func versusRows(ctx context.Context, r *run) error {
	partitions := size(r, 10_000, 300)
	r.describe("a batch a second for each of %s partitions", number(partitions))
	var cpu turns
	err := r.versus(ctx, func(ctx context.Context, p *peer) error {
		f, err := p.rowFlow(ctx, partitions, int64(partitions), 5*time.Second)
		cpu.add(p, ratio(f.cpu.Microseconds(), int64(len(f.produce))))
		return err
	})
	if err != nil {
		return err
	}
	r.compare(cpu.means(" µs").held("CPU for a row, "+number(partitions)+" partitions", atMost, timeNoise))
	return nil
}

// versusCommits measures the CPU for a commit, and then kills all nodes under the same load.
func versusCommits(ctx context.Context, r *run) error {
	r.describe("commits of %d batches, %d clients", batchesPerCommit, commitClients)
	r.setting("nodes without Kafka ports and without a bucket")
	var cpu, ready turns
	turn := func(ctx context.Context, p *peer) error {
		load, err := p.startCommits(ctx)
		if err != nil {
			return err
		}
		var commits int64
		measured, err := p.measure(ctx, "commits", func() error {
			before := load.done.Load()
			defer func() { commits = load.done.Load() - before }()
			return sleep.For(ctx, r.length(10*time.Second, time.Second))
		})
		cpu.add(p, ratio(measured.cpu.Microseconds(), commits))
		if err = errors.Join(err, p.awaitEndOfSyncInterval(ctx), load.stop()); err != nil {
			return err
		}
		took, err := p.killAndRestart(ctx)
		ready.add(p, took.Seconds())
		return err
	}
	if err := r.inTurns(func(choose func(*peer)) error { return r.onControlPlane(ctx, choose, turn) }); err != nil {
		return err
	}
	r.compare(cpu.means(" µs").held("CPU for "+r.title, atMost, timeNoise))
	seconds := ready.means(" s")
	r.compare(seconds.capped("the same: all ready after `kill -9` just before a sync", seconds.other+3))
	return nil
}

const commitClients, batchesPerCommit, committedPartitions = 64, 10, 1000

// commitLoad is clients that commit as fast as they can.
type commitLoad struct {
	done    atomic.Int64
	stopped atomic.Bool
	clients errgroup.Group
}

func (p *peer) startCommits(ctx context.Context) (*commitLoad, error) {
	client, err := p.cluster.Client()
	if err != nil {
		return nil, err
	}
	p.onClose(func() { client.Close() })
	topic := ops.CreateTopic{TopicID: store.TopicID{1}, TopicName: "commits", NumPartitions: committedPartitions}
	if _, err := client.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}); err != nil {
		return nil, err
	}
	load := new(commitLoad)
	for i := range commitClients {
		load.clients.Go(func() error { return load.commit(ctx, client, topic.TopicID, i) })
	}
	return load, nil
}

func (l *commitLoad) commit(ctx context.Context, client *api.Client, topic store.TopicID, number int) error {
	for !l.stopped.Load() {
		now := time.Now()
		request := &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("%d-%d", now.UnixNano(), number), FileSize: batchesPerCommit * recordBytes}
		for i := range int64(batchesPerCommit) {
			batch := ops.PlainBatch(topic, rand.Int32N(committedPartitions), 1).At(i*recordBytes, recordBytes)
			request.Batches = append(request.Batches, batch.Stamped(now.UnixMilli()))
		}
		if _, err := client.CommitFile(ctx, request); err != nil {
			return err
		}
		l.done.Add(1)
	}
	return nil
}

func (l *commitLoad) stop() error {
	l.stopped.Store(true)
	return l.clients.Wait()
}

// awaitEndOfSyncInterval times two syncs of a node's state, and returns when the third is about to begin.
func (p *peer) awaitEndOfSyncInterval(ctx context.Context) error {
	awaitSync := func() error {
		const series = "cpnode_state_sync_duration_seconds_count"
		before, err := p.gauge(ctx, series)
		return errors.Join(err, localcluster.Eventually(ctx, "a sync of the state", func() (bool, error) {
			syncs, err := p.gauge(ctx, series)
			return syncs > before, err
		}))
	}
	firstErr := awaitSync()
	began := time.Now()
	return errors.Join(firstErr, awaitSync(), sleep.For(ctx, time.Since(began)*4/5))
}

func (p *peer) killAndRestart(ctx context.Context) (time.Duration, error) {
	for _, n := range p.cluster.Nodes {
		n.Kill()
	}
	began := time.Now()
	err := p.cluster.Start(ctx)
	return time.Since(began), err
}
