package hostport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServed(t *testing.T) {
	l, err := Listen("127.0.0.1:0")
	require.NoError(t, err)
	require.True(t, served(l.Addr().String()))
	require.False(t, served("127.0.0.1:0"))
	require.NoError(t, l.Close())
}
