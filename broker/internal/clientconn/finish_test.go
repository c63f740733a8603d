package clientconn

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// A producer with acks=0 whose first request was in transit at Finish was not disconnected. It kept sending until MaxFinishTime, and
// the reset then lost its records in transit.
func TestFirstRequestWithoutAcksAfterFinishDisconnects(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		client, socket := net.Pipe()
		s := &served{t: t, handler: &stubHandler{handled: make(chan chan struct{}, 1)}, client: client, done: make(chan struct{})}
		s.Conn = New(socket, s.handler, testConfig(memory.NewPool(mebibyte)))
		go func() {
			defer close(s.done)
			s.Serve(t.Context())
		}()
		s.Finish(false)
		s.send(&kmsg.ProduceRequest{Version: 3, Acks: 0}, 1)
		close(<-s.handler.handled)
		isDisconnecting := s.IsDisconnecting()
		<-s.done
		require.True(t, isDisconnecting)
	})
}
