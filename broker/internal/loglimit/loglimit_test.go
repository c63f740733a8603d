package loglimit

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachMessageHasItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := Wrap(slog.New(slog.NewTextHandler(&log, nil)))
		for i := range 5000 {
			logger.With("client", i).Warn("flood")
		}
		logger.Warn("other")
		require.Equal(t, 10, strings.Count(log.String(), "msg=flood"))
		require.Contains(t, log.String(), "msg=other")
		time.Sleep(10 * time.Second)
		logger.Warn("flood")
		logger.Warn("flood")
		require.Equal(t, 11, strings.Count(log.String(), "msg=flood"))
		require.Contains(t, log.String(), "suppressed=4990")
	})
}

func TestValuesAreBounded(t *testing.T) {
	var log strings.Builder
	long := strings.Repeat("x", 1<<20)
	Wrap(slog.New(slog.NewTextHandler(&log, nil))).With("group", long).Info("line",
		"id", long, "ids", []string{long}, "error", errors.New(long), "n", 7)
	require.Less(t, log.Len(), 5*maxValueBytes)
	require.Contains(t, log.String(), "n=7")
}
