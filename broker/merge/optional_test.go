package merge

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/worker"
)

func TestPlaneThatHidesMethodsIsLogged(t *testing.T) {
	logOf := func(plane ControlPlane) string {
		var log strings.Builder
		New(DefaultConfig(), plane, nil, nil, nil, worker.Deps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		return log.String()
	}
	plane := newWorld(t, 1, nil).Embedded
	require.Empty(t, logOf(plane))

	log := logOf(struct{ ControlPlane }{plane})
	require.Equal(t, 1, strings.Count(log, "\n"))
	require.Regexp(t, "ReadOnly.*ReclaimPlane.*Settings", log)
}
