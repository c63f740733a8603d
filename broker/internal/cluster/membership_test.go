package cluster

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALinkWaitsForTheRegistrationOfItsBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry(nil, Config{Logger: slog.New(slog.DiscardHandler)}, nil, func(Broker, bool) {})
		time.AfterFunc(peerKeyWait/2, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.others[2] = Broker{ID: 2, PeerKey: "late"}
			r.noteMembership()
			r.brokersChanged.Wake()
		})
		require.True(t, r.AwaitPeerKey(t.Context(), "late"))
		require.False(t, r.AwaitPeerKey(t.Context(), "stranger"))
	})
}
