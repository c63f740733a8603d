package raftlogger

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestRaftDoesNotRepeatItself(t *testing.T) {
	var log bytes.Buffer
	logger := New(slog.New(slog.NewTextHandler(&log, nil)))
	for range 10 {
		logger.Error("failed to heartbeat to", "peer", "b", "error", io.EOF)
		logger.Error("failed to get log", "index", 7, "error", hclog.Fmt("%d", 1))
		logger.Info("entering leader state")
	}
	require.Zero(t, strings.Count(log.String(), "heartbeat"), "members say it")
	require.Equal(t, 1, strings.Count(log.String(), "failed to get log"))
	require.Equal(t, 10, strings.Count(log.String(), "entering leader state"))
}
