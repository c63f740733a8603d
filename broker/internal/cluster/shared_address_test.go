package cluster

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestSharedAddressCountsFromTheOldestPair(t *testing.T) {
	r := NewRegistry(nil, Config{Logger: slog.New(slog.DiscardHandler)}, nil, func(Broker, bool) {})
	set := func(id int32, addr string, fenced bool) {
		r.Apply(&ops.WatchEvent{Brokers: []ops.WatchedBroker{{BrokerID: id, NodeID: "n", Endpoints: []string{addr}, Fenced: fenced}}})
	}
	set(1, "a:1", false)
	set(2, "b:1", false)
	_, shared := r.SharedAddressSince(ops.ProtocolPlaintext)
	require.False(t, shared)

	set(3, "a:1", false)
	paired := r.Membership().joined[3]
	set(4, "a:1", false)
	set(2, "b:1", true)
	since, shared := r.SharedAddressSince(ops.ProtocolPlaintext)
	require.True(t, shared)
	require.Equal(t, paired, since, "other brokers have come and gone")

	set(1, "a:1", true)
	since, _ = r.SharedAddressSince(ops.ProtocolPlaintext)
	require.Equal(t, r.Membership().joined[4], since, "each broker has replaced the one before")
}
