package loglevel

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnOverrideReachesDerivedLoggersAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := Wrap(slog.New(slog.NewTextHandler(&log, nil))).With("part", "raft")
		control := Of(logger)
		require.Equal(t, slog.LevelInfo, control.Configured())

		logger.Debug("before")
		control.Set(slog.LevelDebug, time.Minute)
		logger.Debug("during")
		time.Sleep(time.Minute)
		logger.Debug("after")
		control.Set(slog.LevelError, time.Minute)
		logger.Warn("quiet")
		control.Reset()
		logger.Info("reset")

		require.Equal(t, 2, strings.Count(log.String(), "\n"), log.String())
		require.Contains(t, log.String(), "msg=during part=raft")
		require.Contains(t, log.String(), "msg=reset")
	})
}
