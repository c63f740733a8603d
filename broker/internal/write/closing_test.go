package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestObjectsCloseEarlyOnlyIfFullOrStalled(t *testing.T) {
	records := batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Records = make([]byte, 1<<20) })
	type request struct{ sender, mebibytes int }
	for name, c := range map[string]struct {
		requests []request
		closed   int
	}{
		"a request is not split":   {[]request{{0, 6}, {1, 5}}, 1},
		"unless it is very large":  {[]request{{0, 17}}, 1},
		"it does not fit":          {[]request{{0, 6}, {1, 15}}, 2},
		"its producer has stalled": {[]request{{0, 1}, {0, 1}, {0, 1}, {0, 1}, {0, 1}}, 1},
		"it may send one more":     {[]request{{0, 4}, {0, 1}, {0, 1}, {0, 1}}, 0},
		"another one may":          {[]request{{1, 1}, {0, 1}, {0, 1}, {0, 1}, {0, 1}, {0, 1}}, 0},
		"it is too small":          {[]request{{0, 1}, {0, 1}, {0, 1}, {0, 0}, {0, 0}}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, senders := newWritten(), [2]Sender{}
			w.store.takes = func(int) time.Duration { return 100 * time.Millisecond }
			for _, r := range c.requests {
				var batches []*Batch
				for range r.mebibytes {
					batches = append(batches, &Batch{Log: ops.LogRef{TopicID: store.TopicID{1}}, Records: records,
						Deadline: time.Now().Add(time.Minute), Done: func(Result) {}})
				}
				w.Add(&senders[r.sender], batches)
			}
			synctest.Wait()
			require.Equal(t, c.closed, w.store.puts, name)
			require.Equal(t, c.closed == 0 || len(c.requests) == 1, w.objects.open != nil, name)
			w.Close(t.Context())
		})
	}
}

func TestSmallObjectsCloseEarlyOnlyForABacklog(t *testing.T) {
	for name, c := range map[string]struct {
		kibibytes    []int // of each request
		mostRequests int   // that the producer has had in flight before
		closed       int
	}{
		"all requests are full":      {[]int{160, 160, 160, 160, 160}, 0, 1},
		"the producer has caught up": {[]int{700, 30, 30, 30, 30}, 0, 0},
		"it has a higher limit":      {[]int{160, 160, 160, 160, 160}, usualInFlight + 1, 0},
		"the PUT would cost much":    {[]int{16, 16, 16, 16, 16}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWritten()
			w.store.takes = func(int) time.Duration { return time.Second }
			w.objects.lastClosed = time.Now()
			sender := Sender{mostRequests: c.mostRequests}
			for _, kibibytes := range c.kibibytes {
				records := batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Records = make([]byte, kibibytes<<10) })
				w.Add(&sender, []*Batch{{Log: ops.LogRef{TopicID: store.TopicID{1}}, Records: records,
					Deadline: time.Now().Add(time.Minute), Done: func(Result) {}}})
			}
			synctest.Wait()
			require.Equal(t, c.closed, w.store.heal(), name)
			w.Close(t.Context())
		})
	}
}

func TestASplitWindowIsJoinedIfItFitsIntoOneObject(t *testing.T) {
	for name, c := range map[string]struct {
		mebibytes int // of each request
		closed    int // when the window is full for the first time
	}{
		"it fits":         {1, 1},
		"it is too large": {2, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWritten()
			var sender Sender
			defer w.Close(t.Context())
			w.store.takes = func(int) time.Duration { return 100 * time.Millisecond }
			records := batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Records = make([]byte, c.mebibytes<<20) })
			send := func(requests int) {
				for range requests {
					w.Add(&sender, []*Batch{{Log: ops.LogRef{TopicID: store.TopicID{1}}, Records: records,
						Deadline: time.Now().Add(time.Minute), Done: func(Result) {}}})
				}
				synctest.Wait()
			}
			send(2)
			time.Sleep(20 * time.Millisecond) // the first object closes after an idle time
			send(3)
			require.Equal(t, c.closed, w.store.puts, name)
			time.Sleep(90 * time.Millisecond) // the first two requests have their responses
			send(2)
			require.Equal(t, c.closed+1, w.store.puts, name)
		})
	}
}

func TestALargeBatchBehindASmallOneEntersItsObjectAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		l.plane.meddle = func(*ops.CommitFileRequest) error {
			time.Sleep(200 * time.Millisecond)
			return nil
		}
		l.send(0, 10)
		l.send(0, largeBatch)
		l.send(1, largeBatch)
		time.Sleep(time.Second)
		l.verify(t)
		require.Equal(t, 1, l.store.puts)
	})
}
