package raftnode

import (
	"bytes"
	"log/slog"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// A slow write names the disk where that was slow.
func TestSlowWriteSaysWhereTheTimeWent(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const stall = 300 * time.Millisecond
		var log bytes.Buffer
		var slow atomic.Bool
		n := single(t, func(c *Config) {
			c.Logger, c.SlowWrite = slog.New(slog.NewTextHandler(&log, nil)), stall
			c.beforeAppend = func() {
				if slow.Swap(false) {
					time.Sleep(stall)
				}
			}
		})
		mustCommit(t, n, "fast", 0)
		slow.Store(true)
		mustCommit(t, n, "slow", 0)
		require.NoError(t, n.Close()) // nobody writes to the log any more
		said := regexp.MustCompile(`msg="slow write request" operation=commit-file ` +
			`took=(\S+) queue=\S+ disk=(\S+) majority=\S+ state=\S+\n`).
			FindStringSubmatch(log.String())
		require.NotNil(t, said, log.String())
		took, err := time.ParseDuration(said[1])
		require.NoError(t, err)
		disk, err := time.ParseDuration(said[2])
		require.NoError(t, err)
		require.GreaterOrEqual(t, disk, stall)
		require.GreaterOrEqual(t, took, disk)
	})
}
