package pruner

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/worker"
)

func TestMissingPlaneMethodsAreLoggedOnce(t *testing.T) {
	c := newCluster(t)
	var log bytes.Buffer
	deps := worker.Deps{Clock: c.clock, Logger: slog.New(slog.NewTextHandler(&log, nil))}

	NewRetentionEnforcer(c, DefaultConfig(), deps)
	NewOffsetExpirer(c, DefaultConfig(), deps)
	require.Empty(t, log.String(), "a complete plane causes no warning")

	enforcer := NewRetentionEnforcer(struct{ RetentionControlPlane }{c}, DefaultConfig(), deps)
	expirer := NewOffsetExpirer(struct{ ExpireOffsetsControlPlane }{c}, DefaultConfig(), deps)
	_, err := enforcer.RunOnce(t.Context())
	require.NoError(t, err)
	_, err = expirer.RunOnce(t.Context())
	require.NoError(t, err)

	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	require.Len(t, lines, 2, "one line for each worker, and none for a cycle")
	require.Contains(t, lines[0], "(FeatureLevel)")
	require.Contains(t, lines[0], "(GetLogInfo)")
	require.Contains(t, lines[1], "offsets of unsubscribed topics")
}
