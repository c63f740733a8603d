package link

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// trusting is a cluster in which every broker is in service.
type trusting struct{}

func (trusting) Alive(int32, int64) bool                   { return true }
func (trusting) AwaitPeerKey(context.Context, string) bool { return true }

// paths has the same failure for every broker.
type paths struct{ failure error }

func (p *paths) Failure(*cluster.Broker) error { return p.failure }

func (p *paths) ReportFailure(_ *cluster.Broker, err error) { p.failure = err }

// accepted is the result of one Accept.
type accepted struct {
	socket net.Conn
	client *Client
	err    error
}

// startPeer starts a broker that accepts one link.
func startPeer(t *testing.T) (*cluster.Broker, <-chan accepted) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	key := peerlink.NewKey()
	result := make(chan accepted, 1)
	go func() {
		socket, err := l.Accept()
		if err != nil {
			result <- accepted{err: err}
			return
		}
		context.AfterFunc(t.Context(), func() { socket.Close() })
		io.ReadFull(socket, make([]byte, len(peerlink.Preface)))
		var a accepted
		a.socket, a.client, a.err = NewNetwork(key, trusting{}, &paths{}).Accept(t.Context(), socket)
		result <- a
	}()
	return &cluster.Broker{ID: 2, Epoch: 1, PeerAddr: l.Addr().String(), PeerKey: key.Public}, result
}

func TestALinkNamesItsClientAndCarriesRequests(t *testing.T) {
	t.Parallel()
	peer, result := startPeer(t)
	links := NewNetwork(peerlink.NewKey(), trusting{}, &paths{}).NewSet()
	defer links.Close()
	client := &Client{User: access.Identity{Name: "ada"}, Addr: "192.0.2.1:1"}
	l, err := links.Dial(t.Context(), peer, client)
	require.NoError(t, err)
	end := <-result
	require.NoError(t, end.err)
	require.Equal(t, client, end.client)

	want := &kmsg.HeartbeatResponse{ErrorCode: kerr.RebalanceInProgress.Code}
	response, err := l.RoundTrip(t.Context(), Request{
		Body:       &kmsg.HeartbeatRequest{Group: "g"},
		Sent:       func() { end.socket.Write(kbin.AppendBytes(nil, want.AppendTo(make([]byte, 4)))) },
		MayRespond: l.IsPeerAlive,
	})
	require.NoError(t, err)
	require.Equal(t, want, response)
	require.Same(t, l, links.Find(peer.ID))

	l.lastUsed = time.Now().Add(-maxIdle - time.Second)
	require.Nil(t, links.Find(peer.ID))
}

func TestALinkCannotSpeakForANode(t *testing.T) {
	t.Parallel()
	peer, result := startPeer(t)
	links := NewNetwork(peerlink.NewKey(), trusting{}, &paths{}).NewSet()
	defer links.Close()
	_, err := links.Dial(t.Context(), peer, &Client{User: access.Identity{Kind: access.Node}})
	require.NoError(t, err)
	require.ErrorContains(t, (<-result).err, "no Kafka client is")
}

func TestAnUnreachableBrokerIsNotDialed(t *testing.T) {
	t.Parallel()
	peer, result := startPeer(t)
	known := &paths{failure: errors.New("no route")}
	links := NewNetwork(peerlink.NewKey(), trusting{}, known).NewSet()
	defer links.Close()
	_, err := links.Dial(t.Context(), peer, &Client{})
	require.ErrorIs(t, err, known.failure)

	known.failure = nil
	impostor := *peer
	impostor.PeerKey = peerlink.NewKey().Public
	_, err = links.Dial(t.Context(), &impostor, &Client{})
	require.Error(t, err)
	require.Equal(t, err, known.failure, "the failed dial is reported")
	require.Error(t, (<-result).err)
}
