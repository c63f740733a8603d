package demo

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

func TestVerifyDetectsLostAndMisplacedBatches(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode")
	}
	binary := filepath.Join(t.TempDir(), "cpnode")
	require.NoError(t, localcluster.Provide(t.Context(), "", binary))
	c, err := localcluster.New(binary, t.TempDir(), "a")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.NoError(t, c.Start(t.Context()))
	l, err := StartLoad(t.Context(), c, 1, ordersTopic)
	require.NoError(t, err)
	require.NoError(t, errors.Join(l.AwaitFiles(t.Context(), 3), l.Finish()))

	some := ackedBatch{store.LogKey{Topic: ordersTopic.ID, Partition: 1}, 0}
	key := l.acked[some]
	require.NotEmpty(t, key)
	l.acked[some] = "another object"
	_, err = l.Verify(t.Context())
	require.ErrorContains(t, err, `acknowledged was "another object"`)
	l.acked[some] = key

	lost := ackedBatch{some.log, 1 << 40}
	l.acked[lost] = key
	_, err = l.Verify(t.Context())
	require.ErrorContains(t, err, "were acknowledged")
}
