package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestReadOnlyRestoreKeepsExpiredRecords(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t, "retention.ms=20000")
		n.write("a=1", "b=2")
		point := n.point()
		point.ReadOnly = true
		n.restore(point)
		time.Sleep(2 * time.Minute)
		require.Zero(t, n.run("retention-enforcer")["partitions"])
		require.Equal(t, []string{"1", "2"}, n.readFrom(0, 2))
	})
}
