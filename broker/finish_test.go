package broker

import (
	"errors"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestDrainGivesAnUnknownLibraryNoError(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		member := dialLine(t, b.addr).joinAlone("g")
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		for i, part := range []float64{0, keepClientsFraction} {
			b.skipDrainTo(part)
			for _, r := range []kmsg.Request{sequenced(0, 7, int32(i)), sequenced(0, -1, 0), commitOf(member, 1), member} {
				require.NoError(t, dialWith(t, b.addr, "unheard-of").errorOf(r), kmsg.NameForKey(r.Key()))
			}
			require.Zero(t, dialWith(t, b.addr, "unheard-of").fetchBoth()[0].ErrorCode)
		}
	})
}

// A producer that is not idempotent repeats what has no response.
func TestBusyProducerHasAResponseToAllThatIsStored(t *testing.T) {
	for name, end := range map[string]func(b *countedBroker){
		"in the drain": func(b *countedBroker) { b.skipDrainTo(keepClientsFraction) },
		"at its end":   func(b *countedBroker) { go b.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				b := startDrainable(t)
				other, _ := b.addBroker(t)
				b.startDrain(t, other)
				l := dialWith(t, b.addr, "unheard-of")
				request := sequenced(0, -1, 0)
				for range 8 { // it never pauses
					l.send(request)
				}
				responses := 0
				for ; ; responses++ {
					frame, err := l.frame()
					if errors.Is(err, io.EOF) {
						break
					}
					require.NoError(t, err)
					response := request.ResponseKind()
					require.NoError(t, response.ReadFrom(frame[5:]))
					require.NoError(t, firstError(response))
					l.send(request)
					if responses == 0 {
						end(b)
					}
				}
				b.hangUp(t, l)
				require.EqualValues(t, responses, other.highWatermark(0))
			})
		})
	}
}

// A Writer of kafka-go never reads from such a connection.
func TestDrainLosesNothingOfAProducerThatNeverReads(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		l := dialKafkaGo(t, b.addr)
		request := inVersion(8, sequenced(0, -1, 0))
		request.Acks = 0
		l.send(request)
		until(t, "it is stored", func() bool { return other.highWatermark(0) == 1 })
		_, cancel := b.startDrain(t, other)
		cancel()

		const inTransit = 200
		for range inTransit {
			l.send(request)
		}
		require.NoError(t, b.Close())
		require.EqualValues(t, 1+inTransit, other.highWatermark(0))
		_, err := l.frame()
		require.ErrorIs(t, err, syscall.ECONNRESET, "after an orderly close, its next write would succeed and be lost")
	})
}

// beginClose returns once the broker reads only the requests in transit. The channel gets the result of Close.
func (b *countedBroker) beginClose(t *testing.T) <-chan error {
	t.Helper()
	closed := make(chan error)
	go func() { closed <- b.Close() }()
	until(t, "the broker closes", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.finishing
	})
	return closed
}

func TestCloseStoresRecordsWithoutAcksThatArriveLate(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		l := dialLine(t, b.addr)
		request := inVersion(8, sequenced(0, -1, 0))
		request.Acks = 0
		// While a response is due, the connection is read for all of clientconn.MaxFinishTime. That leaves a slow test enough time.
		l.send(fetchFrom(request.Topics[0].Topic, 1, 0, time.Minute))
		l.send(request)
		until(t, "it is stored", func() bool { return other.highWatermark(0) == 1 })

		closed := b.beginClose(t)
		time.Sleep(100 * time.Millisecond) // for a broker that does not wait to stop its writer
		l.send(request)
		require.NoError(t, <-closed)
		require.EqualValues(t, 2, other.highWatermark(0))
	})
}

// A producer that the drain disconnects connects again until it has new metadata.
func TestCloseStoresTheFirstRecordsOfANewConnectionWithoutAcks(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		isStored := func() bool {
			b := startDrainable(t)
			other, _ := b.addBroker(t)
			l := dialWith(t, b.addr, "kgo")
			closed := b.beginClose(t)
			time.Sleep(30 * time.Millisecond) // for a broker that does not wait to stop its writer
			request := inVersion(8, sequenced(0, -1, 0))
			request.Acks = 0
			l.send(request)
			require.NoError(t, <-closed)
			return other.highWatermark(0) == 1
		}
		// A busy machine can make one request miss the grace period, but a broker that does not wait stores none.
		for attempt := 1; !isStored(); attempt++ {
			require.Less(t, attempt, 10, "the records are lost")
		}
	})
}

func TestDrainWaitsForAProducerWithoutAcks(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		l := dialKafkaGo(t, b.addr)
		request := inVersion(8, sequenced(0, -1, 0))
		request.Acks = 0
		l.send(request)
		until(t, "it is stored", func() bool { return other.highWatermark(0) == 1 })
		done, _ := b.startDrain(t, other)
		sentinel := dialLine(t, b.addr)
		require.NoError(t, sentinel.errorOf(sequenced(1, -1, 0)))
		ended := time.Now()
		b.skipDrainTo(1)
		sentinel.requireDisconnected() // the last step within the drain time
		require.Len(t, l.brokers(), 1)
		select {
		case <-done:
			require.GreaterOrEqual(t, time.Since(ended), maxDrainOvertime, "only its bound may end the wait")
		default:
		}
		require.NoError(t, l.Close())
		<-done
	})
}

// aiokafka begins like kafka-go, but asks for metadata only when it is disconnected, and never asks its bootstrap address again.
func TestDrainDisconnectsAiokafka(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		l := dialKafkaGo(t, b.addr)
		require.NoError(t, l.errorOf(&kmsg.MetadataRequest{Version: 5}))
		require.NoError(t, l.errorOf(inVersion(7, sequenced(0, -1, 0))))
		b.skipDrainTo(keepClientsFraction)
		l.requireDisconnected()
	})
}

func TestAWithdrawnBrokerStoresRecordsWithoutAcks(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(c *raftnode.Config, _ *Config) { c.Settings.InlineBytes = ops.DefaultInlineBytes })
		b.addTopics(t, 1, 2)
		other, _ := b.addBroker(t)
		b.Withdraw(t.Context())
		l := dialLine(t, b.addr) // its producer has no new metadata yet
		request := inVersion(8, sequenced(0, -1, 0))
		request.Acks = 0
		l.send(request)
		l.requireEnd("only that makes the producer ask for metadata")
		until(t, "it is stored", func() bool { return other.highWatermark(0) == 1 })
	})
}
