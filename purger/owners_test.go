package purger

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/worker"
)

func TestMissingClusterStatusIsLoggedOnce(t *testing.T) {
	w := newWorld(t)
	objects := openDirectory(t)
	var log bytes.Buffer
	deps := worker.Deps{Logger: slog.New(slog.NewTextHandler(&log, nil))}

	NewOrphanScanner(DefaultOrphanScannerConfig(), w.Embedded, objects, deps)
	require.Empty(t, log.String(), "a complete plane causes no warning")

	scanner := NewOrphanScanner(DefaultOrphanScannerConfig(), struct{ FileIndex }{w.Embedded}, objects, deps)
	_, err := scanner.RunOnce(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(log.String(), "(ClusterStatus)"))
}
