package clientconn

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// At a port that is full, a client makes room for another one only once its request is answered.
func TestConnectionStaysUntilItsRequestIsAnswered(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := connlimit.New(l, 1, func() {})
	accepted := make(chan net.Conn, 2)
	t.Cleanup(func() { port.Close() })
	dial := func() net.Conn {
		client, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { client.Close() })
		go func() {
			if conn, err := port.Accept(); err == nil {
				accepted <- conn
			}
		}()
		return client
	}
	first := dial()
	c := New(<-accepted, &stubHandler{}, testConfig(memory.NewPool(mebibyte)))
	_, err = first.Write(append(binary.BigEndian.AppendUint32(nil, requestHeaderBytes), make([]byte, requestHeaderBytes)...))
	require.NoError(t, err)
	_, lease, err := c.readFrame(t.Context(), bufio.NewReader(c.socket))
	require.NoError(t, err)

	dial()
	require.NoError(t, first.SetReadDeadline(time.Now().Add(1500*time.Millisecond))) // when it would have gone
	_, err = first.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Empty(t, accepted)

	c.responses.add(&pendingResponse{lease: lease})
	c.responses.close()
	c.writeResponses()
	require.NoError(t, (<-accepted).Close())
	require.NoError(t, first.SetReadDeadline(time.Time{}))
	_, err = first.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

const mebibyte = 1 << 20

func testConfig(pool *memory.Pool) Config {
	return Config{Memory: pool, MaxRequestBytes: 100 * mebibyte, InlineMaxBytes: 64 << 10, Logger: slog.New(slog.DiscardHandler)}
}

// stubHandler serves ApiVersions and Produce. It passes the test a channel for each request, whose closing releases the response.
type stubHandler struct {
	handled        chan chan struct{}
	staysConnected atomic.Bool
}

func (h *stubHandler) LookupAPI(key int16) (API, bool) {
	if kmsg.Key(key) == kmsg.Produce {
		return API{MinVersion: 3, MaxVersion: 3}, true
	}
	return API{MaxVersion: 2}, kmsg.Key(key) == kmsg.ApiVersions
}

func (h *stubHandler) Handle(_ context.Context, r Request) Reply {
	release := make(chan struct{})
	h.handled <- release
	return Reply{Wait: func() kmsg.Response {
		<-release
		if lacksResponse(r.Body) {
			return nil
		}
		return r.Body.ResponseKind()
	}}
}

func (h *stubHandler) Admit(kmsg.Request) bool                      { return true }
func (h *stubHandler) AwaitRoom(*memory.ReadAhead, <-chan struct{}) {}
func (h *stubHandler) ReadingEnded(bool)                            {}
func (h *stubHandler) Withholds(kmsg.Request, kmsg.Response) bool   { return false }
func (h *stubHandler) StaysConnected() bool                         { return h.staysConnected.Load() }

// served is a connection over TCP with both its ends.
type served struct {
	*Conn
	t       *testing.T
	handler *stubHandler
	client  net.Conn
	done    chan struct{} // closed when Serve has returned
}

func serve(t *testing.T) *served {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))
	socket, err := l.Accept()
	require.NoError(t, err)
	s := &served{t: t, handler: &stubHandler{handled: make(chan chan struct{}, 10)}, client: client, done: make(chan struct{})}
	s.Conn = New(socket, s.handler, testConfig(memory.NewPool(mebibyte)))
	go func() {
		defer close(s.done)
		s.Serve(t.Context())
		s.Close()
	}()
	t.Cleanup(func() { client.Close() })
	return s
}

func (s *served) send(r kmsg.Request, correlationID int32) {
	_, err := s.client.Write(kmsg.NewRequestFormatter().AppendRequest(nil, r, correlationID))
	require.NoError(s.t, err)
}

// receive returns the body of the next response, which must have that correlation ID.
func (s *served) receive(correlationID int32) []byte {
	var size int32
	require.NoError(s.t, binary.Read(s.client, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err := io.ReadFull(s.client, frame)
	require.NoError(s.t, err)
	require.EqualValues(s.t, correlationID, binary.BigEndian.Uint32(frame))
	return frame[4:]
}

func (s *served) requireEOF() {
	_, err := s.client.Read(make([]byte, 1))
	require.ErrorIs(s.t, err, io.EOF)
}

func TestResponsesKeepTheOrderOfTheRequests(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.send(&kmsg.ApiVersionsRequest{}, 1)
	s.send(&kmsg.ApiVersionsRequest{}, 2)
	first := <-s.handler.handled
	close(<-s.handler.handled)
	close(first)
	s.receive(1)
	s.receive(2)
}

func TestRecordsWithoutAcksAreReadWhileEarlierOnesWait(t *testing.T) {
	t.Parallel()
	s := serve(t)
	var waiting []chan struct{}
	for range 4 * maxPipelined {
		s.send(&kmsg.ProduceRequest{Version: 3, Acks: 0}, 0)
		select {
		case release := <-s.handler.handled:
			waiting = append(waiting, release)
		case <-time.After(time.Minute):
			require.FailNow(t, "a request stays in the socket", "after %d others", len(waiting))
		}
	}
	s.send(&kmsg.ApiVersionsRequest{}, 1)
	for _, release := range append(waiting, <-s.handler.handled) {
		close(release)
	}
	s.receive(1)
}

func TestProduceRequestsAreReadWhileEarlierOnesWait(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for i := range 4 * maxPipelined {
		var request kmsg.Request = &kmsg.ProduceRequest{Version: 3, Acks: -1}
		if i == 2*maxPipelined { // another kind of request must not stop the reader either
			request = &kmsg.ApiVersionsRequest{}
		}
		s.send(request, int32(i))
		select {
		case release := <-s.handler.handled:
			defer close(release)
		case <-time.After(time.Minute):
			require.FailNow(t, "a request stays in the socket", "after %d others", i)
		}
	}
}

func TestOnlyApiVersionsSurvivesAnUnsupportedVersion(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.send(&kmsg.ApiVersionsRequest{Version: 3}, 1)
	var response kmsg.ApiVersionsResponse
	require.NoError(t, response.ReadFrom(s.receive(1)))
	require.Equal(t, kerr.UnsupportedVersion.Code, response.ErrorCode)
	require.EqualValues(t, 2, response.ApiKeys[0].MaxVersion)

	s.send(&kmsg.ProduceRequest{Version: 4}, 2)
	s.requireEOF()
	require.Empty(t, s.handler.handled)
}

func TestDisconnectCompletesEarlierRequestsAndDropsLaterOnes(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.send(&kmsg.ApiVersionsRequest{}, 1)
	earlier := <-s.handler.handled
	s.Disconnect()
	s.send(&kmsg.ProduceRequest{Version: 3, Acks: -1}, 2)
	s.send(&kmsg.ProduceRequest{Version: 3, Acks: 0}, 3)
	close(earlier)
	s.receive(1)
	s.requireEOF()

	close(<-s.handler.handled)
	require.NoError(t, s.client.Close())
	<-s.done
	require.True(t, s.ProducesWithoutAcks(), "the records that nobody would send again were handled")
	require.Empty(t, s.handler.handled)
}

func TestAHandlerCanKeepItsClientConnected(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.handler.staysConnected.Store(true)
	s.DisconnectIfHarmless()
	s.DisconnectAfterResponse()
	require.False(t, s.IsDisconnecting())

	s.handler.staysConnected.Store(false)
	s.DisconnectUnlessUsed(time.Millisecond)
	s.requireEOF()
}

func TestFinishEndsReadingButSendsTheDueResponses(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.send(&kmsg.ApiVersionsRequest{}, 1)
	release := <-s.handler.handled
	s.Finish(false)
	<-s.Ended()
	close(release)
	s.receive(1)
	s.requireEOF()
}
