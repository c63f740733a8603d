package api

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestWrapperThatHidesMethodsIsLogged(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := single(t, nil).node
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))

		findOptionalMethods(node, logger)
		require.Empty(t, log.String(), "*raftnode.Node has every method")

		findOptionalMethods(struct{ Node }{node}, logger)
		require.Equal(t, 1, strings.Count(log.String(), "\n"))
		require.Contains(t, log.String(), "keeping objects while a clock is wrong (MarkedBefore)")
	})
}
