package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestListenerUse(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		l := dialLine(t, b.addr)
		l.ask(&kmsg.MetadataRequest{Version: 9})
		hasClients, referredTo := b.ListenerUse(ops.ProtocolPlaintext)
		require.False(t, hasClients, "a client may only have bootstrapped here")
		require.Empty(t, referredTo)

		l.leaderAddrs()
		l.fillOnce(0)
		hasClients, referredTo = b.ListenerUse(ops.ProtocolPlaintext)
		require.True(t, hasClients)
		require.Equal(t, []int32{b.ID()}, referredTo)
		hasClients, _ = b.ListenerUse(ops.ProtocolSSL)
		require.False(t, hasClients)
	})
}
