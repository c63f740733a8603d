package hostport_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/hostport"
)

func TestAddresses(t *testing.T) {
	for addr, is := range map[string]struct{ loopback, wildcard bool }{
		"127.0.0.1:7480":   {true, false},
		"127.1.2.3:0":      {true, false},
		"[::1]:7480":       {true, false},
		"LocalHost:7480":   {true, false},
		"localhost.x:7480": {false, false},
		"10.0.0.1:7480":    {false, false},
		":7480":            {false, true},
		"0.0.0.0:7480":     {false, true},
		"[::]:7480":        {false, true},
		"127.0.0.1":        {false, false},
		"":                 {false, false},
	} {
		require.Equal(t, is.loopback, hostport.Loopback(addr), addr)
		require.Equal(t, is.wildcard, hostport.Wildcard(addr), addr)
	}
}
