package main

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

func TestKafkaPortBeyondLoopbackAsksForAUser(t *testing.T) {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(addr)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr=0.0.0.0:"+port, "--kafka.advertised.addr="+addr)
	credentials, err := access.Credentials("open sesame")
	require.NoError(t, err)
	_, err = n.client.PutUser(t.Context(), &ops.PutUserRequest{Name: "shop", Credentials: credentials})
	require.NoError(t, err)
	shop := kgo.SASL(scram.Auth{User: "shop", Pass: "open sesame"}.AsSha512Mechanism())
	require.NoError(t, kafkaClient(t, addr, shop).Ping(t.Context()))
	require.Error(t, kafkaClient(t, addr).Ping(t.Context()))
}
