package write

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// requireConsistent checks what setState promises, and the rules for the paths of a route.
func requireConsistent(t *testing.T, w *Writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	require.Empty(t, w.changedRoutes)
	pending := 0
	inBuffer := map[*buffer]int{}
	for _, r := range w.routes {
		require.Positive(t, r.placed, "nothing would ever advance this route")
		pending += len(r.batches)
		for i, b := range r.batches {
			if i >= r.placed {
				require.Equal(t, stateWaiting, b.state)
				continue
			}
			require.Contains(t, []path{pathObject, r.batches[max(i-1, 0)].buffer.path}, b.buffer.path)
			inBuffer[b.buffer]++
		}
	}
	require.EqualValues(t, pending, w.pendingBatches.Load())
	for buf, count := range inBuffer {
		require.Equal(t, count, buf.pending)
	}
}

// chaos sends batches of all kinds to a writer whose store, control plane and session all fail.
type chaos struct {
	*inlineWriter
	senders [4]Sender

	mu      sync.Mutex
	random  *rand.Rand
	results [][]int16 // by the number of the batch
}

func (c *chaos) draw(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.random.IntN(n)
}

func (c *chaos) meddle(*ops.CommitFileRequest) error {
	switch c.draw(40) {
	case 0:
		return ops.Errorf(ops.InlineRefused, "full")
	case 1:
		return ops.Errorf(ops.OutcomeUnknown, "no response")
	case 2:
		return ops.Errorf(ops.NoLeader, "an election")
	case 3:
		time.Sleep(time.Second)
	}
	return nil
}

// sendOne numbers its batch by the timestamp. Each sender has its own partition: sender 0 has acks=0, and sender 1 is idempotent.
func (c *chaos) sendOne() {
	sender := c.draw(len(c.senders))
	size := []int{10, 10, 10, 6000, 40 << 10, largeBatch}[c.draw(6)]
	c.mu.Lock()
	number := len(c.results)
	c.results = append(c.results, nil)
	c.mu.Unlock()
	header := batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.MaxTimestamp = int64(number)
		b.ProducerID = -1
		if sender == 1 {
			b.ProducerID = 7
			b.ProducerEpoch = 0
			b.FirstSequence = int32(2 * number)
		}
	})
	c.Add(&c.senders[sender], []*Batch{{
		Log: ops.LogRef{Partition: int32(sender)}, Records: append(header, make([]byte, size)...),
		Unacknowledged: sender == 0, Deadline: time.Now().Add(8 * time.Second),
		Done: func(r Result) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.results[number] = append(c.results[number], r.Code)
		},
	}})
}

func (c *chaos) step() {
	switch n := c.draw(400); {
	case n == 0:
		c.Suspend()
	case n < 10:
		c.Resume()
	default:
		c.sendOne()
	}
	time.Sleep(time.Duration(c.draw(100)) * time.Millisecond)
}

func TestEveryBatchGetsOneTrueResultWhateverFails(t *testing.T) {
	seeds := uint64(6)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			c := &chaos{inlineWriter: newBulkWriter(defaultBudget), random: rand.New(rand.NewPCG(seed, 0))}
			c.plane.meddle = c.meddle
			began := time.Now()
			c.store.takes = func(int) time.Duration { // in phases: healthy, overloaded, silent
				return []time.Duration{100 * time.Millisecond, 3 * time.Second, time.Hour}[time.Since(began)/(12*time.Second)%3]
			}
			for step := range 1500 {
				if step == 1200 {
					c.PrepareToLeave()
				}
				c.step()
				requireConsistent(t, c.Writer)
			}
			c.Close(context.Background())
			time.Sleep(time.Minute)

			stored := map[int64]bool{}
			for _, log := range c.plane.logs {
				require.True(t, slices.IsSorted(log), "seed %d", seed)
				require.Len(t, slices.Compact(slices.Clone(log)), len(log), "seed %d", seed)
				for _, number := range log {
					stored[number] = true
				}
			}
			for number, codes := range c.results {
				require.Len(t, codes, 1)
				if codes[0] != kerr.RequestTimedOut.Code { // which leaves the outcome open
					require.Equal(t, codes[0] == 0, stored[int64(number)], "seed %d: batch %d has code %d", seed, number, codes[0])
				}
			}
			require.Greater(t, len(stored), len(c.results)/4)
			for i := range c.senders {
				require.Zero(t, c.senders[i].objectBytes.Load())
				require.Zero(t, c.senders[i].pendingBytes)
			}
		})
	}
}
