package transactions

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func frameOf(clientID string, request kmsg.Request, version int16) []byte {
	request.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 0)
}

func TestHoldable(t *testing.T) {
	require.Equal(t, heldEndV1, holdable(frameOf(copierClientID, &kmsg.EndTxnRequest{}, 4), true))
	require.Equal(t, heldEndV2, holdable(frameOf(copierClientID, &kmsg.EndTxnRequest{}, 5), true))
	require.Equal(t, heldProduce, holdable(frameOf(copierClientID, &kmsg.ProduceRequest{}, 7), true))
	require.Equal(t, heldOffsets, holdable(frameOf(copierClientID, &kmsg.TxnOffsetCommitRequest{}, 5), true))
	require.Empty(t, holdable(frameOf(copierClientID, &kmsg.EndTxnRequest{}, 4), false))
	require.Empty(t, holdable(frameOf(copierClientID, &kmsg.TxnOffsetCommitRequest{}, 4), true))
	require.Empty(t, holdable(frameOf(copierClientID, &kmsg.MetadataRequest{}, 9), true))
	require.Empty(t, holdable(frameOf("script", &kmsg.EndTxnRequest{}, 5), true))
}

func TestHeldRequestArrivesAfterItsRepeatOnItsOwnConnection(t *testing.T) {
	broker, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer broker.Close()
	p, release, held := newProxy(), make(chan struct{}), make(chan string, 1)
	defer p.close()
	p.chance, p.delay = 1, func() { <-release }
	addr, err := p.listen(broker.Addr().String())
	require.NoError(t, err)
	frame := frameOf(copierClientID, &kmsg.EndTxnRequest{}, 5)
	send := func() (client, server net.Conn) {
		client, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		_, err = client.Write(frame)
		require.NoError(t, err)
		server, err = broker.Accept()
		require.NoError(t, err)
		t.Cleanup(func() { client.Close(); server.Close() })
		return client, server
	}
	receive := func(server net.Conn) {
		got, err := readFrame(server)
		require.NoError(t, err)
		require.Equal(t, frame, got)
	}

	p.holdBack(func(kind string) { held <- kind })
	client, first := send()
	_, err = client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, heldEndV2, <-held)
	p.holdBack(nil)
	_, second := send()
	receive(second)
	close(release)
	receive(first)
}
