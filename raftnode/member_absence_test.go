package raftnode

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A member that is away for an hour is a handful of lines, and one that blinks is none.
func TestAbsenceIsSaidNowAndThen(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	var a absence
	now := time.Now()
	a.recordPoll(logger, "b", io.EOF, now)
	a.recordPoll(logger, "b", nil, now.Add(time.Second))
	require.Empty(t, log.String())
	for range 3600 {
		now = now.Add(time.Second)
		a.recordPoll(logger, "b", io.EOF, now)
	}
	a.recordPoll(logger, "b", nil, now)
	require.Equal(t, 6, strings.Count(log.String(), `level=WARN msg="member is unreachable" member=b`), log.String())
	require.Equal(t, 1, strings.Count(log.String(), `level=INFO msg="member is reachable again" member=b after=59m59s`), log.String())
}
