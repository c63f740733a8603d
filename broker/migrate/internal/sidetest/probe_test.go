package sidetest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
)

func TestProbeNoticesThatTheBootstrapAddressLeadsElsewhere(t *testing.T) {
	t.Parallel()
	fileOfNewCluster := func() string {
		path := filepath.Join(t.TempDir(), "source.properties")
		require.NoError(t, os.WriteFile(path, []byte("bootstrap.servers="+brokertest.StartCluster(t, 1).Bootstrap()), 0o600))
		return path
	}
	original := fileOfNewCluster()
	connected := source.New(original, nil)
	defer connected.Close()
	_, err := admin.Probe(t.Context(), connected, original)
	require.NoError(t, err)

	repointed := fileOfNewCluster() // as if the name in the file led there now
	_, err = admin.Probe(t.Context(), connected, repointed)
	require.ErrorContains(t, err, "now leads to cluster")
}
