package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// logTo starts a node whose log goes into a pipe, of which the result is the other end.
func logTo(t *testing.T, n *nodes.Node, before func(pipe *os.File)) (pipe *os.File) {
	file := n.Log
	n.Log += ".pipe"
	require.NoError(t, syscall.Mkfifo(n.Log, 0o600))
	pipe, err := os.OpenFile(n.Log, os.O_RDWR|syscall.O_NONBLOCK, 0)
	require.NoError(t, err)
	t.Cleanup(func() { pipe.Close() })
	before(pipe)
	require.NoError(t, n.Start())
	n.Log = file // which is read when the node ends by itself
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	return pipe
}

// fill writes into a pipe until no more goes in.
func fill(t *testing.T, pipe *os.File) (bytes int) {
	require.NoError(t, pipe.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	for {
		n, err := pipe.Write(make([]byte, 1<<10))
		bytes += n
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return bytes
		}
		require.NoError(t, err)
	}
}

// While nobody reads a leader's log, writes are answered as ever; the log is there for who reads it later.
func TestReaderOfTheLogStandsStill(t *testing.T) {
	t.Parallel()
	c := newSingle(t)
	n := c.Nodes[0]
	var filled int
	pipe := logTo(t, n, func(pipe *os.File) { filled = fill(t, pipe) })
	require.NoError(t, n.AwaitReady(t.Context()))
	client, err := newClient(0, n.URL())
	require.NoError(t, err)
	defer client.Close()
	began := time.Now()
	_, err = client.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 3}}})
	require.NoError(t, err)
	t.Logf("a write took %s", time.Since(began))

	_, err = io.ReadFull(pipe, make([]byte, filled))
	require.NoError(t, err)
	require.NoError(t, n.Stop())
	require.NoError(t, pipe.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	log, err := io.ReadAll(pipe)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Contains(t, string(log), "node="+n.ID+" ", "what it said meanwhile")
	require.Contains(t, string(log), "msg=stopping", "what it said last")
}

// newSingle is a cluster of one node, which does not run yet.
func newSingle(t *testing.T) *nodes.Cluster {
	c, err := nodes.New(childBinary(t), t.TempDir(), "a")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// `cpnode serve` goes on when the reader of its log ends, and when its terminal does.
func TestServeOutlivesItsReader(t *testing.T) {
	t.Parallel()
	c := newSingle(t)
	n := c.Nodes[0]
	pipe := logTo(t, n, func(*os.File) {})
	require.NoError(t, n.AwaitReady(t.Context()))
	require.NoError(t, pipe.Close())
	process, err := os.FindProcess(n.PID())
	require.NoError(t, err)
	require.NoError(t, process.Signal(syscall.SIGHUP))
	client, err := newClient(0, n.URL())
	require.NoError(t, err)
	defer client.Close()
	_, err = client.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 3}}})
	require.NoError(t, err)
	require.NoError(t, n.Stop(), "it says that it stops, and closes its files")
}

// `cpnode dev` and `cpnode demo` end with their reader or their terminal, and leave nothing behind.
func TestAttendedCommandsEnd(t *testing.T) {
	t.Parallel()
	console.OutliveTerminal() // under nohup the commands would inherit that SIGHUP is ignored
	dev := []string{"dev", "--ephemeral", "--http-addr=127.0.0.1:0", "--kafka.listen.addr="}
	for name, c := range map[string]struct {
		args  []string
		until string // said before; empty: the end comes first, since a command notices it only when it says more
		end   func(*exec.Cmd, io.Closer) error
		code  int
	}{
		"dev, its reader":    {dev, "", closeReader, exitOK},
		"dev, its terminal":  {dev, "Ready. Try:", hangUp, exitOK},
		"demo, its reader":   {[]string{"demo"}, "starting three node processes", closeReader, exitFailed},
		"demo, its terminal": {[]string{"demo"}, "starting three node processes", hangUp, exitFailed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			self := childBinary(t)
			temp := t.TempDir()
			command := exec.CommandContext(t.Context(), self, c.args...)
			command.Env = append(os.Environ(), "TMPDIR="+temp)
			out, err := command.StdoutPipe()
			require.NoError(t, err)
			if c.until == "" {
				require.NoError(t, c.end(command, out))
			}
			require.NoError(t, command.Start())
			if c.until != "" {
				for in := bufio.NewScanner(out); in.Scan() && !strings.Contains(in.Text(), c.until); {
				}
				require.NoError(t, c.end(command, out))
			}
			_ = command.Wait() // its error is the exit code
			require.Equal(t, c.code, command.ProcessState.ExitCode(), command.ProcessState)
			left, err := filepath.Glob(filepath.Join(temp, "cpnode-*"))
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}

func closeReader(_ *exec.Cmd, out io.Closer) error { return out.Close() }

func hangUp(command *exec.Cmd, _ io.Closer) error { return command.Process.Signal(syscall.SIGHUP) }
