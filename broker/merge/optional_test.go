package merge

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// completePlane has the optional methods that a world lacks.
type completePlane struct{ *world }

func (completePlane) ReadOnly() error        { return nil }
func (completePlane) Settings() ops.Settings { return ops.DefaultSettings() }

func TestPlaneThatHidesMethodsIsLogged(t *testing.T) {
	logOf := func(plane ControlPlane) string {
		var log strings.Builder
		New(DefaultConfig(), plane, nil, nil, nil, worker.Deps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		return log.String()
	}
	plane := completePlane{newWorld(t, 1, nil)}
	require.Empty(t, logOf(plane))

	log := logOf(struct{ ControlPlane }{plane})
	require.Equal(t, 1, strings.Count(log, "\n"))
	require.Regexp(t, "ReadOnly.*ReclaimPlane.*Settings", log)
}
