package transactions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	commit, abort = true, false
	// longTimeout is for transactions that must not time out.
	longTimeout = 5 * time.Minute
)

// scene is a script's own topic of two partitions, and a group of the same name.
type scene struct {
	*round
	version int
	out     topic
}

// script runs once for each transaction version. Scripts ignore the response to a request that must have no effect:
// the checker sees whether it had one.
func script(name string, play func(*scene, context.Context)) runner.Fault {
	return runner.Own(name, func(r *round, ctx context.Context) {
		for _, s := range r.newScenes(ctx, name) {
			must.In(fmt.Sprint("transaction version ", s.version), func() { play(s, ctx) })
		}
	})
}

func (r *round) newScenes(ctx context.Context, name string) (scenes []*scene) {
	for version := 1; version <= 2; version++ {
		out := r.createOutput(ctx, fmt.Sprint(name, "-v", version), 2)
		r.groups = append(r.groups, out.name)
		scenes = append(scenes, &scene{r, version, out})
	}
	return scenes
}

// copier starts a producer that commits offsets.
func (s *scene) copier(ctx context.Context, name string) *producer {
	return s.newProducer(ctx, s.version, s.out.name+"-"+name, s.out.name, s.out, longTimeout)
}

// writer starts a producer that commits no offsets.
func (s *scene) writer(ctx context.Context, name string, timeout time.Duration) *producer {
	return s.newProducer(ctx, s.version, s.out.name+"-"+name, "", s.out, timeout)
}

// lateEnd delivers an EndTxn after its repeat, in the middle of the next transaction, which is to end the other way.
func (s *scene) lateEnd(ctx context.Context) {
	p := s.copier(ctx, "p")
	for _, outcome := range []bool{abort, commit} {
		must.Do(p.write(ctx, 0, 1))
		late := p.abandon()
		p.finish(ctx, outcome)
		must.Do(p.write(ctx, 0))
		_ = late.endTxn(ctx, outcome)
		must.Do(p.write(ctx, 1))
		p.finish(ctx, !outcome)
	}
}

// lateBatch ends a transaction while a broker is uploading its batch: by an abort, by an abort after which the next
// transaction opens at once, and by a successor.
func (s *scene) lateBatch(ctx context.Context) {
	p := s.copier(ctx, "p")
	s.whileUploading(ctx, p, 0, func() { must.Do(p.end(ctx, abort)) })
	p = s.writer(ctx, "q", longTimeout)
	s.whileUploading(ctx, p, 0, func() {
		must.Do(p.end(ctx, abort))
		must.Do(p.add(ctx, 0))
		must.Do(p.write(ctx, 1))
	})
	p.finish(ctx, commit)
	p = s.copier(ctx, "p")
	s.whileUploading(ctx, p, 1, func() {
		p = s.copier(ctx, "p")
		must.Do(p.add(ctx, 1))
		must.Do(p.write(ctx, 0))
	})
	p.finish(ctx, commit)
}

// whileUploading holds the PUT of a producer's next batch during a call, and then waits for the response to Produce.
func (s *scene) whileUploading(ctx context.Context, p *producer, partition int32, meanwhile func()) {
	const size = 200 << 10 // tells the object from those of the copiers
	var caught atomic.Bool
	released := make(chan struct{})
	s.Bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if r.Method != http.MethodPut || ops.IsArchiveKey(r.Key) || r.Size < size || r.Size > size*5/4 {
			return s3sim.Fault{}
		}
		caught.Store(true)
		return s3sim.Fault{Stall: released}
	})
	defer s.Bucket.SetHook(nil)
	must.Do(p.add(ctx, partition))
	request, late := p.batch(partition, size), p.abandon()
	// Another broker takes the batch, so that the producer's next writes do not queue behind it.
	for _, addr := range s.KafkaAddrs() {
		if addr != p.conn.addr {
			late.close()
			late.conn.addr = addr
		}
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(released)
	sending.Go(func() { _ = late.insist(ctx, request) })
	must.Await(ctx, "the upload of the batch", caught.Load)
	meanwhile()
}

// lateOffsets delivers the TxnOffsetCommit of an aborted transaction after its end, and again just before a
// transaction of a later epoch commits fewer records.
func (s *scene) lateOffsets(ctx context.Context) {
	p := s.copier(ctx, "p")
	must.Do(p.write(ctx, 0, 1, 0))
	late := p.abandon()
	p.finish(ctx, abort)
	_ = late.txnOffsetCommit(ctx)
	if s.version == 1 {
		p = s.copier(ctx, "p")
	}
	must.Do(p.write(ctx, 0))
	must.Do(p.sendOffsets(ctx))
	_ = late.txnOffsetCommit(ctx)
	must.Do(p.end(ctx, commit))
}

// zombie has a producer go on, before and after its successor has opened a transaction.
func (s *scene) zombie(ctx context.Context) {
	zombie := s.copier(ctx, "p")
	must.Do(zombie.write(ctx, 0, 1))
	must.Do(zombie.sendOffsets(ctx))
	successor := s.copier(ctx, "p")
	_ = zombie.write(ctx, 0)
	must.Do(successor.add(ctx, 1))
	must.Do(successor.write(ctx, 0))
	_ = zombie.write(ctx, 1)
	_ = zombie.sendOffsets(ctx)
	_ = zombie.end(ctx, commit)
	successor.finish(ctx, commit)
}

// timeout has a producer go on after its transaction has timed out.
func (s *scene) timeout(ctx context.Context) {
	p := s.writer(ctx, "p", 500*time.Millisecond)
	begin := now()
	must.Do(p.write(ctx, 0))
	must.Do(s.awaitStable(ctx, s.out, stallPatience))
	s.fenced(p.id, begin)
	_ = p.write(ctx, 1)
	_ = p.end(ctx, commit)
}

// pendingOffsets has a second copier take over while the first has yet to commit. It starts from the first offset that
// it is given.
func (s *scene) pendingOffsets(ctx context.Context) {
	first, second := s.copier(ctx, "first"), s.copier(ctx, "second")
	must.Do(first.write(ctx, 0, 1))
	must.Do(first.sendOffsets(ctx))
	var offsets map[int32]int64
	var err error
	must.Await(ctx, "a response to OffsetFetch", func() bool {
		offsets, err = s.stableOffsets(ctx, first.group)
		return err == nil || errors.Is(err, kerr.UnstableOffsetCommit)
	})
	must.Do(first.end(ctx, commit))
	if err != nil {
		must.Retry(ctx, "stable offsets", func() { offsets = must.Get(s.stableOffsets(ctx, first.group)) })
	}
	second.begin(offsets[0])
	must.Do(second.write(ctx, 0, 1))
	second.finish(ctx, commit)
}

// merge reads from every offset of a partition whose aborted, committed and open transactions interleave: as they were
// written, and once they are gathered. It tries again if a gathering fell between them and left several rows.
func (s *scene) merge(ctx context.Context) {
	const attempts = 4
	p, q := s.copier(ctx, "p"), s.writer(ctx, "q", longTimeout)
	reader := s.anyBroker()
	defer reader.close()
	for range attempts {
		first := reader.highWatermark(ctx, s.out, 0)
		must.Do(q.write(ctx, 0))
		for _, outcome := range []bool{abort, commit, abort, commit} {
			must.Do(p.write(ctx, 0))
			p.finish(ctx, outcome)
		}
		q.finish(ctx, abort)
		must.Do(q.write(ctx, 0))
		must.Do(p.write(ctx, 0))
		p.finish(ctx, commit)
		s.readFromEachOffset(ctx, s.out, 0)
		rows := s.awaitGathering(ctx, first)
		s.readFromEachOffset(ctx, s.out, 0)
		q.finish(ctx, commit)
		if rows == 1 {
			s.count(sharedRows)
			return
		}
	}
}

// awaitGathering waits until partition 0 has no inline rows, and returns how many rows it has from an offset on.
func (s *scene) awaitGathering(ctx context.Context, from int64) (rows int) {
	request := &ops.FindBatchesRequest{
		FetchMaxBytes: 1 << 20, Requests: []ops.FindBatches{{TopicID: s.out.id, StartingOffset: from, MaxPartitionFetchBytes: 1 << 20}},
	}
	must.Retry(ctx, "the batches to be gathered", func() {
		found := must.Get(s.Control.FindBatches(ctx, request)).Responses[0]
		rows = len(found.Batches)
		must.Hold(rows > 0 && found.Batches[rows-1].LastOffset+1 == found.HighWatermark, "%d rows are in objects", rows)
	})
	return rows
}

// trash ends transactions while their topic is deleted, and then undeletes it.
func (s *scene) trash(ctx context.Context) {
	p, q := s.copier(ctx, "p"), s.writer(ctx, "q", longTimeout)
	must.Do(errors.Join(p.write(ctx, 0, 1), q.write(ctx, 0, 1)))
	s.deleteTopic(ctx, s.out)
	p.finish(ctx, commit)
	q.finish(ctx, abort)
	must.Retry(ctx, "the topic to be undeleted", func() {
		response := must.Get(s.Control.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: s.out.id}))
		must.Hold(response.Error == ops.None, "%s: %s", response.Error, response.Message)
	})
	must.Do(s.awaitStable(ctx, s.out, endedPatience))
}
