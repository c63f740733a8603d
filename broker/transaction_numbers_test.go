package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestAWaitingBatchStaysOutOfTheNextTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		add := func(partition int32) { require.NoError(t, p.errorOf(p.addRequest(partition))) }
		for name, c := range map[string]struct{ before, meanwhile func() }{
			"its transaction is aborted":  {func() { add(0) }, func() { p.finish(false) }},
			"no transaction was open":     {func() {}, func() {}},
			"its partition was not added": {func() { add(1) }, func() {}},
		} {
			for _, inlineBytes := range []int{0, 64 << 10} {
				plane := heldPlane{b.embedded, make(chan *ops.CommitFileRequest, 1), make(chan struct{})}
				read := make(leaderReadSignal, 1)
				slow := b.beside(t, heldBatchesPlane{plane, read}, objectstore.NewMemory(nil), inlineBytes)
				c.before()
				late := p.batchRequest(0, transactionalBit)
				slow.send(late)
				<-plane.held
				<-read
				c.meanwhile()
				add(0)
				end := p.highWatermark(0)
				close(plane.release)
				require.Equal(t, kerr.InvalidTxnState, firstError(slow.receive(late)), name)
				require.Equal(t, end, p.write(0), "%s: the next record takes its sequence, and is no duplicate", name)
				p.finish(true)
			}
		}
	})
}

func TestWaitingOffsetsStayOutOfTheNextTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		held, release := make(chan struct{}), make(chan struct{})
		b, p := startTransactor(t, firstProtocol)
		require.NoError(t, b.Close()) // the next broker of its node takes the group over
		config := brokerConfig(t)
		config.NodeID = "n"
		read := make(leaderReadSignal, 1)
		coordinator := serveBeside(t, heldOffsetsPlane{b.embedded, held, release, read}, objectstore.NewMemory(nil), config)
		require.NoError(t, coordinator.errorOf(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}))
		p = p.on(dialLine(t, coordinator.RemoteAddr().String()))

		require.NoError(t, p.errorOf(p.addGroupRequest()))
		late := p.offsetRequest(5)
		coordinator.send(late)
		<-held
		<-read
		p.finish(false)
		require.NoError(t, p.errorOf(p.addGroupRequest()))
		close(release)
		require.Equal(t, kerr.InvalidTxnState, firstError(coordinator.receive(late)))
		p.finish(true)
		p.requireGroupOffset(true, -1)
	})
}

// leaderReadSignal says that a linearizable read of a transaction has ended. A request belongs to the transaction that this read finds,
// so a test must wait for it before it begins the next one.
type leaderReadSignal chan struct{}

func (s leaderReadSignal) describe(ctx context.Context, e *api.Embedded, r *describeRequest, o []api.Option) (*describeResponse, error) {
	if len(o) == 0 {
		defer wake.One(s)
	}
	return e.DescribeTransactions(ctx, r, o...)
}

type heldBatchesPlane struct {
	heldPlane
	read leaderReadSignal
}

func (p heldBatchesPlane) DescribeTransactions(ctx context.Context, r *describeRequest, o ...api.Option) (*describeResponse, error) {
	return p.read.describe(ctx, p.Embedded, r, o)
}

// heldOffsetsPlane holds one commit of offsets until it is released.
type heldOffsetsPlane struct {
	*api.Embedded
	held, release chan struct{}
	read          leaderReadSignal
}

func (p heldOffsetsPlane) DescribeTransactions(ctx context.Context, r *describeRequest, o ...api.Option) (*describeResponse, error) {
	return p.read.describe(ctx, p.Embedded, r, o)
}

func (p heldOffsetsPlane) CommitOffsets(
	ctx context.Context, r *ops.CommitOffsetsRequest, o ...api.Option,
) (*ops.CommitOffsetsResponse, error) {
	close(p.held)
	select {
	case <-p.release:
	case <-ctx.Done():
	}
	return p.Embedded.CommitOffsets(ctx, r, o...)
}

// requireOneEnd finishes a transaction, and fails if the broker tried a wrong number first. It counts log entries and not attempts,
// because on a busy machine an attempt can end after a slow read.
func (b *countedBroker) requireOneEnd(p *transactor, commit bool) {
	const ends = "end-transaction OK"
	before := b.planeCalls(p.t)[ends]
	p.finish(commit)
	require.Equal(p.t, before+1, b.planeCalls(p.t)[ends])
}

func TestEndTxnAfterTheCoordinatorMovesBack(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		other := dialLine(t, b.addr)
		p.write(0)
		p.finish(true)
		require.NoError(t, other.errorOf(p.addRequest(0)))
		b.requireOneEnd(p, true) // its connection has ended all that it began

		p.write(0)
		require.NoError(t, dialLine(t, b.addr).errorOf(p.endRequest(true)))
		require.NoError(t, other.errorOf(p.addRequest(0)))
		require.Equal(t, kerr.CoordinatorLoadInProgress, p.errorOf(p.endRequest(true)), "it may be meant for the transaction before")
		p.finish(true)
	})
}

// electingPlane loses the responses of the next calls about transactions, although it carries them out.
type electingPlane struct {
	*api.Embedded
	losses    *atomic.Int32
	meanwhile *atomic.Pointer[func()] // is called before a response is lost
}

func lose[T any](p electingPlane, response *T, err error) (*T, error) {
	if p.losses.Add(-1) < 0 {
		return response, err
	}
	if call := p.meanwhile.Swap(nil); call != nil {
		(*call)()
	}
	return nil, ops.Errorf(ops.OutcomeUnknown, "the leader changed")
}

func (p electingPlane) InitProducer(ctx context.Context, r *ops.InitProducerRequest, _ ...api.Option) (*ops.InitProducerResponse, error) {
	response, err := p.Embedded.InitProducer(ctx, r)
	return lose(p, response, err)
}

func (p electingPlane) AddToTransaction(
	ctx context.Context, r *ops.AddToTransactionRequest, _ ...api.Option,
) (*ops.AddToTransactionResponse, error) {
	response, err := p.Embedded.AddToTransaction(ctx, r)
	return lose(p, response, err)
}

func (p electingPlane) EndTransaction(
	ctx context.Context, r *ops.EndTransactionRequest, _ ...api.Option,
) (*ops.EndTransactionResponse, error) {
	response, err := p.Embedded.EndTransaction(ctx, r)
	return lose(p, response, err)
}

func startElecting(t *testing.T, b *countedBroker) (electingPlane, line) {
	plane := electingPlane{b.embedded, new(atomic.Int32), new(atomic.Pointer[func()])}
	return plane, b.beside(t, plane, objectstore.NewMemory(nil), 0)
}

func TestABrokerRetriesTransactionRequests(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		b, p := startTransactor(t, version)
		plane, l := startElecting(t, b)
		for _, r := range []kmsg.Request{p.addRequest(0), p.addGroupRequest(), p.endRequest(true)} {
			plane.losses.Store(2)
			require.NoError(t, l.errorOf(r), "%T", r)
		}
		require.Equal(t, "CompleteCommit", p.describe().State)
		require.EqualValues(t, 1, p.highWatermark(0), "one marker")

		plane.losses.Store(1)
		require.Equal(t, kerr.CoordinatorNotAvailable, l.errorOf(initRequest("app")), "every client retries this one")
		require.Equal(t, kerr.CoordinatorNotAvailable.Code, txnOffsetCommitCode(kerr.RequestTimedOut.Code, 5))
	})
}

func TestARetriedEndTxnDoesNotEndTheNextTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		plane, l := startElecting(t, b)
		p.write(0)
		plane.losses.Store(1)
		plane.meanwhile.Store(new(func() { // the client gave up, learned the result elsewhere, and went on
			next := &ops.AddToTransactionRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, GroupIDs: []string{"g"}}
			_, _ = b.embedded.AddToTransaction(t.Context(), next) // the state below shows a failure
		}))
		require.Equal(t, kerr.CoordinatorLoadInProgress, l.errorOf(p.endRequest(true)))
		require.Equal(t, "Ongoing", p.describe().State)
	})
}

func TestEndTxnOnANewConnectionReadsTheNumber(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		p.write(0)
		synctest.Wait() // the broker reads the transaction in the background
		before := b.planeCalls(t)["describe-transactions OK"]
		require.NoError(t, b.beside(t, b.embedded, objectstore.NewMemory(nil), 0).errorOf(p.endRequest(true)))
		require.Equal(t, before+1, b.planeCalls(t)["describe-transactions OK"])
	})
}
