package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/asyncwriter"
)

// What a running node says goes to a terminal, a log driver, another program: a reader that may stand still or end.
// The node waits for none. `cpnode serve` goes on without one; `dev` and `demo` end with theirs, as they do on SIGTERM.

// outliveReader lets writes to a reader that has ended fail, where Go would end the process.
func outliveReader() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// outliveTerminal has the process go on when its terminal is closed, or a tool that rotates logs sends what others
// take for a request to open theirs again.
func outliveTerminal() { signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) }

// untilUnattended is a context that also ends with the terminal. Its end is for the reader's.
func untilUnattended(ctx context.Context) (attended context.Context, end context.CancelFunc) {
	ctx, end = context.WithCancel(ctx)
	if signal.Ignored(syscall.SIGHUP) { // nohup
		return ctx, end
	}
	attended, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // for good: shells send it again, which must not cut the end short
	return attended, end
}

// sayThrough has a command say all it says without waiting for its readers. ended is called when one has gone.
func sayThrough(cmd *cobra.Command, missing func(io.Writer, int) error, ended func()) (log *asyncwriter.Writer) {
	outliveReader()
	gone := func(err error) {
		if errors.Is(err, syscall.EPIPE) {
			ended()
		}
	}
	log = asyncwriter.New(cmd.ErrOrStderr(), missing, gone)
	cmd.SetOut(asyncwriter.New(cmd.OutOrStdout(), nil, gone))
	cmd.SetErr(log)
	return log
}

// linesMissing says in the log where lines are missing.
func linesMissing(c config.Config) func(io.Writer, int) error {
	return func(to io.Writer, lost int) error {
		line := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped: the log reader was blocked or closed", 0)
		line.Add("lines", lost)
		return newLogger(to, c).Handler().Handle(context.Background(), line)
	}
}

func countMissing(log *asyncwriter.Writer) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "cpnode_log_lines_dropped_total",
		Help: "Log lines dropped because the log reader was blocked or closed."}, func() float64 { return float64(log.Dropped()) })
}

// lastWordsTime is how long a command waits at its end for a reader to take what it has said.
const lastWordsTime = 2 * time.Second

// lastWords waits until all that a command said is out.
func lastWords(cmd *cobra.Command) {
	end := time.Now().Add(lastWordsTime)
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if w, ok := w.(*asyncwriter.Writer); ok {
			w.Flush(time.Until(end))
		}
	}
}
