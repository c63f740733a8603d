package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestRequestsShareTheNextReadOfTheLeader(t *testing.T) {
	for name, c := range map[string]struct{ readTime, secondBegins time.Duration }{
		"healthy": {maxReadDelay / 2, maxReadDelay / 2},
		"hanging": {time.Minute, maxReadDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reads leaderReads
			var widths []int
			var begins []time.Duration
			var mu sync.Mutex
			start := time.Now()
			first, isFirst := reads.join("app", []ops.LogRef{{Partition: 0}})
			require.True(t, isFirst)
			go reads.send("app", func(partitions []ops.LogRef) (*currentTransaction, error) {
				mu.Lock()
				widths = append(widths, len(partitions))
				begins = append(begins, time.Since(start))
				mu.Unlock()
				time.Sleep(c.readTime)
				return &currentTransaction{}, nil
			})
			synctest.Wait()
			var last *leaderRead
			for partition := range int32(4) {
				last, isFirst = reads.join("app", []ops.LogRef{{Partition: partition}})
				require.False(t, isFirst)
				require.NotSame(t, first, last, "the read in flight may be older than the request's transaction")
			}
			<-last.done
			synctest.Wait()
			require.Equal(t, []int{1, 4}, widths, name)
			require.Equal(t, []time.Duration{0, c.secondBegins}, begins, name)
			require.Empty(t, reads.next)
		})
	}
}

// distantPlane is a follower's control plane. The responses of the leader's reads wait for arrive, and the local state can be
// kept behind.
type distantPlane struct {
	*api.Embedded
	arrive     chan struct{}
	answered   atomic.Int32 // reads that the leader has served
	localReads atomic.Int32
	commits    atomic.Int32 // of batches and of offsets
	ends       atomic.Int32
	// outdated, if set, is the response to local reads. lagging is how many of them find no transaction first.
	outdated     atomic.Pointer[describeResponse]
	lagging      atomic.Int32
	leaderFails  atomic.Bool
	beforeCommit atomic.Pointer[func()] // is called once
}

func (p *distantPlane) DescribeTransactions(ctx context.Context, r *describeRequest, o ...api.Option) (*describeResponse, error) {
	response, err := p.Embedded.DescribeTransactions(ctx, r)
	if len(o) > 0 {
		p.localReads.Add(1)
		if p.lagging.Add(-1) >= 0 {
			return &describeResponse{Transactions: make([]ops.DescribedTransaction, 1)}, nil
		}
		if outdated := p.outdated.Load(); outdated != nil {
			return outdated, nil
		}
		return response, err
	}
	p.answered.Add(1)
	if wake.Wait(ctx, p.arrive) != nil || p.leaderFails.Load() {
		return nil, ops.Errorf(ops.NodeCorrupt, "no response")
	}
	return response, err
}

func (p *distantPlane) countCommit() {
	if call := p.beforeCommit.Swap(nil); call != nil {
		(*call)()
	}
	p.commits.Add(1)
}

func (p *distantPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, o ...api.Option) (*ops.CommitFileResponse, error) {
	p.countCommit()
	return p.Embedded.CommitFile(ctx, r, o...)
}

func (p *distantPlane) CommitOffsets(
	ctx context.Context, r *ops.CommitOffsetsRequest, o ...api.Option,
) (*ops.CommitOffsetsResponse, error) {
	p.countCommit()
	return p.Embedded.CommitOffsets(ctx, r, o...)
}

func (p *distantPlane) EndTransaction(
	ctx context.Context, r *ops.EndTransactionRequest, o ...api.Option,
) (*ops.EndTransactionResponse, error) {
	p.ends.Add(1)
	return p.Embedded.EndTransaction(ctx, r, o...)
}

// distantCase is a producer with an open transaction, and one request that it sends to a broker with a distantPlane.
type distantCase struct {
	*transactor
	plane   *distantPlane
	broker  line
	request kmsg.Request
}

func (c *distantCase) open() {
	require.NoError(c.t, c.errorOf(c.addRequest(0)))
	require.NoError(c.t, c.errorOf(c.addGroupRequest()))
}

// fallBehind keeps the local state at the open transaction, while the producer aborts that and opens the next.
func (c *distantCase) fallBehind() {
	logs := []ops.LogRef{{TopicID: [16]byte{1}}}
	request := &describeRequest{TransactionalIDs: []string{c.name}, Brief: true, Partitions: logs}
	state, err := c.plane.Embedded.DescribeTransactions(c.t.Context(), request)
	require.NoError(c.t, err)
	c.plane.outdated.Store(state)
	c.finish(false)
	c.open()
}

// sendHeld sends the request, and calls meanwhile when the leader has served its read, and its first commit is about to be made.
func (c *distantCase) sendHeld(meanwhile func()) error {
	held := make(chan struct{})
	release := make(chan struct{})
	c.plane.beforeCommit.Store(new(func() {
		close(held)
		<-release
	}))
	c.broker.send(c.request)
	<-held
	require.Eventually(c.t, func() bool { return c.plane.answered.Load() == 1 }, patience, time.Millisecond)
	meanwhile()
	close(release)
	close(c.plane.arrive)
	return firstError(c.broker.receive(c.request))
}

func forEachNumberedRequest(t *testing.T, test func(*testing.T, *distantCase)) {
	for name, inlineBytes := range map[string]int{"inline batch": 64 << 10, "batch in an object": 0, "offsets": 0} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				b, p := startTransactor(t, firstProtocol)
				require.NoError(t, b.Close()) // the next broker of its node takes the group over
				config := brokerConfig(t)
				config.NodeID = "n"
				config.InlineMaxBytes = inlineBytes
				c := &distantCase{plane: &distantPlane{Embedded: b.embedded, arrive: make(chan struct{})}}
				c.broker = serveBeside(t, c.plane, objectstore.NewMemory(nil), config)
				require.NoError(t, c.broker.errorOf(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}))
				c.transactor = p.on(dialLine(t, c.broker.RemoteAddr().String()))
				c.open()
				c.request = c.batchRequest(0, transactionalBit)
				if name == "offsets" {
					c.request = c.offsetRequest(5)
				}
				test(t, c)
			})
		})
	}
}

func TestARequestDoesNotWaitForTheLeadersRead(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.plane.lagging.Store(2)
		require.NoError(t, c.broker.errorOf(c.request))
		require.EqualValues(t, 3, c.plane.localReads.Load())
		require.EqualValues(t, 1, c.plane.commits.Load())
	})
}

func TestTheLeaderNumbersARequestThatTheLocalStateCannot(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.plane.lagging.Store(2 * maxLocalReads)
		c.broker.send(c.request)
		require.Eventually(t, func() bool { return c.plane.localReads.Load() == maxLocalReads }, patience, time.Millisecond)
		close(c.plane.arrive)
		require.NoError(t, firstError(c.broker.receive(c.request)))
		require.EqualValues(t, maxLocalReads, c.plane.localReads.Load())
		require.EqualValues(t, 1, c.plane.commits.Load())
	})
}

func TestAnOutdatedNumberIsCorrected(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.fallBehind()
		require.NoError(t, c.sendHeld(func() {}))
		require.EqualValues(t, 2, c.plane.commits.Load())
		require.EqualValues(t, 1, c.plane.answered.Load())
		c.finish(true)
		if _, isBatch := c.request.(*kmsg.ProduceRequest); isBatch {
			require.EqualValues(t, 3, c.highWatermark(0), "one record between two markers")
		} else {
			c.requireGroupOffset(true, 5)
		}
	})
}

func TestALateRequestIsNotCorrected(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		require.Equal(t, kerr.InvalidTxnState, c.sendHeld(func() {
			c.finish(false)
			c.open()
		}))
		require.EqualValues(t, 1, c.plane.commits.Load())
	})
}

func TestACorrectedRequestStaysOutOfTheNextTransaction(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.fallBehind()
		require.Equal(t, kerr.InvalidTxnState, c.sendHeld(func() {
			c.finish(false)
			c.open()
		}))
		require.EqualValues(t, 2, c.plane.commits.Load())
	})
}

func TestARejectionWithoutTheLeadersReadIsRetriable(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.fallBehind()
		c.plane.leaderFails.Store(true)
		err := c.sendHeld(func() {})
		require.True(t, kerr.IsRetriable(err), "%v", err)
		require.EqualValues(t, 1, c.plane.commits.Load())
	})
}

func TestCorrectedBatchesKeepTheirOrder(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		if _, isBatch := c.request.(*kmsg.ProduceRequest); !isBatch {
			return // a connection has one TxnOffsetCommit in progress
		}
		c.fallBehind()
		c.sequences[0]++
		second := c.batchRequest(0, transactionalBit)
		err := c.sendHeld(func() {
			c.plane.outdated.Store(nil)
			c.broker.send(second)
			require.Eventually(t, func() bool { return c.plane.localReads.Load() == 2 }, patience, time.Millisecond)
		})
		for _, err := range []error{err, firstError(c.broker.receive(second))} {
			require.True(t, err == nil || kerr.IsRetriable(err), "%v", err)
		}
		for i, request := range []kmsg.Request{c.request, second} { // a duplicate gets the offset of its original
			response := c.broker.ask(request)
			require.NoError(t, firstError(response))
			require.EqualValues(t, 1+i, produced(response)[0].BaseOffset)
		}
	})
}

func TestABatchBehindACorrectedOneGetsNoError(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		if _, isBatch := c.request.(*kmsg.ProduceRequest); !isBatch {
			return // offsets have no sequence
		}
		c.fallBehind()
		c.sequences[0]++
		requests := []kmsg.Request{c.request, c.batchRequest(0, transactionalBit)}
		for i, request := range requests {
			c.broker.send(request)
			require.Eventually(t, func() bool { return c.plane.commits.Load() == int32(2*i+1) }, patience, time.Millisecond)
			require.NoError(t, c.errorOf(sequenced(1, -1, 0)), "a later commit shows that the rejection has been dealt with")
			c.plane.outdated.Store(nil)
		}
		close(c.plane.arrive)
		for i, request := range requests {
			response := c.broker.receive(request)
			require.NoError(t, firstError(response))
			require.EqualValues(t, 1+i, produced(response)[0].BaseOffset)
		}
	})
}

func TestTheNextTransactionWaitsForTheReadOfABatch(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		if _, isBatch := c.request.(*kmsg.ProduceRequest); !isBatch {
			return // a connection waits for the outcome of a TxnOffsetCommit
		}
		require.NoError(t, c.broker.errorOf(c.addRequest(0))) // so that the EndTxn needs no read of its own
		pipelined := []kmsg.Request{c.request, c.endRequest(false), c.addRequest(0)}
		for _, request := range pipelined {
			c.broker.send(request)
		}
		require.Never(t, func() bool { return c.plane.ends.Load() > 0 }, 200*time.Millisecond, time.Millisecond)
		close(c.plane.arrive)
		require.Eventually(t, func() bool { return c.plane.ends.Load() == 1 }, patience, time.Millisecond)
	})
}

func TestAnEndThatWaitedForTheLeaderNeedsALiveProducer(t *testing.T) {
	forEachNumberedRequest(t, func(t *testing.T, c *distantCase) {
		c.broker.send(c.endRequest(true)) // on a connection that has added nothing
		require.Eventually(t, func() bool { return c.plane.answered.Load() == 1 }, patience, time.Millisecond)
		time.Sleep(promptRead + time.Millisecond)
		close(c.plane.arrive)
		require.Equal(t, kerr.CoordinatorLoadInProgress, firstError(c.broker.receive(c.endRequest(true))))
		require.Zero(t, c.plane.ends.Load())

		require.NoError(t, c.broker.errorOf(c.endRequest(true)))
		require.EqualValues(t, 1, c.plane.answered.Load(), "the retry needs no read, so it passes however slow the leader is")
	})
}
