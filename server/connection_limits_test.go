package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientConnectionsLeaveFilesForTheNode(t *testing.T) {
	t.Parallel()
	for files, clients := range map[uint64]int{0: 2, 64: 32, 512: 256, 1024: 768, 1 << 20: 3 << 18, 1<<64 - 1: 3 << 29} {
		require.InDelta(t, clients, clientConnections(files), 1, "of %d files", files)
	}
}
