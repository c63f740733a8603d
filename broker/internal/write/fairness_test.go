package write

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// perBatchPlane takes a millisecond for each batch of an object, and counts the batches of such commits.
type perBatchPlane struct {
	Plane
	committed atomic.Int64
}

func (p *perBatchPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, _ ...api.Option) (*ops.CommitFileResponse, error) {
	if r.Bytes == nil {
		time.Sleep(time.Duration(len(r.Batches)) * time.Millisecond)
		p.committed.Add(int64(len(r.Batches)))
	}
	return p.Plane.CommitFile(ctx, r)
}

// sendWide sends a request for so many partitions of another topic, and waits as its connection would.
func (l *inlineWriter) sendWide(s *Sender, partitions int) {
	records := batchtest.Of(1, func(b *kmsg.RecordBatch) { b.ProducerID = -1 })
	batches := make([]*Batch, partitions)
	for i := range batches {
		log := ops.LogRef{Partition: int32(100 + i)}
		batches[i] = &Batch{Log: log, Records: records, Deadline: time.Now().Add(time.Hour), Done: func(Result) {}}
	}
	l.Add(s, batches)
	l.AwaitRoom(s, nil)
}

func TestWideProducersPutABoundedBacklogBeforeOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const senders, requests, partitions, commit = 4, 20, 300, 500
		l := newInlineWriter()
		plane := &perBatchPlane{Plane: l.plane}
		l.Writer.plane = plane
		l.maxBatches = commit
		l.inline.rate.limit = 0
		var wide sync.WaitGroup
		for range senders {
			wide.Go(func() {
				s := new(Sender)
				for range requests {
					l.sendWide(s, partitions)
				}
			})
		}
		time.Sleep(2 * time.Second)
		before := plane.committed.Load()
		took := l.send(0, largeBatch)
		l.AwaitRoom(l.sender, nil)
		require.Equal(t, before, plane.committed.Load(), "a narrow producer is not held back")
		<-took
		require.LessOrEqual(t, plane.committed.Load()-before, int64((backlogCommits+1)*commit+senders*partitions))
		wide.Wait()
		l.Close(t.Context())
		require.Zero(t, l.pendingBatches.Load())
	})
}

func TestQuietProducersStayInlineBesideABusyOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		staysInline := func() bool {
			busy := l.sender
			defer func() { l.sender = busy }()
			l.sender = new(Sender)
			return <-l.send(1, 100) <= inlineInterval
		}
		require.False(t, l.steadily(5000, 12*time.Second))
		require.True(t, staysInline())

		for range 40 { // together they are no longer quiet
			l.sender = new(Sender)
			<-l.send(2, 60_000)
		}
		require.False(t, staysInline())
		l.verify(t)
	})
}

func TestASteadyQuietProducerStaysInlineWhenManyBusyOnesBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		quiet := l.sender
		require.True(t, l.steadily(10, 11*time.Second))
		for range 80 {
			l.sender = new(Sender)
			l.send(2, 60_000)
		}
		time.Sleep(time.Second)
		l.sender = quiet
		require.LessOrEqual(t, <-l.send(0, 10), inlineInterval)
		l.verify(t)
	})
}

func TestASendersRateExpiresAfterATrial(t *testing.T) {
	now := time.Now()
	all := rate{began: now}
	own := rate{began: now}
	all.remove(&own, now)
	own.add(1000, now)
	own.began = all.began // as for each request
	own.add(0, now.Add(time.Minute))
	require.Zero(t, own.sum)
}
