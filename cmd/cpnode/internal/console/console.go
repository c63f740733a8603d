// Package console keeps a long-running command independent of its terminal, and of the programs that read its output.
package console

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/base/asyncwriter"
)

// What a running node says goes to a terminal, a log driver, another program: a reader that may stand still or end.
// The node waits for none. `cpnode serve` goes on without one; `dev` and `demo` end with theirs, as they do on SIGTERM.

// outliveReader lets writes to a reader that has ended fail, where Go would end the process.
func outliveReader() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// OutliveTerminal has the process go on when its terminal is closed, or a tool that rotates logs sends what others
// take for a request to open theirs again.
func OutliveTerminal() { signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) }

// UntilUnattended is a context that also ends with the terminal. Its end is for the reader's.
func UntilUnattended(ctx context.Context) (attended context.Context, end context.CancelFunc) {
	ctx, end = context.WithCancel(ctx)
	if signal.Ignored(syscall.SIGHUP) { // nohup
		return ctx, end
	}
	attended, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // for good: shells send it again, which must not cut the end short
	return attended, end
}

// SayThrough has a command say all it says without waiting for its readers. ended is called when one has gone.
func SayThrough(cmd *cobra.Command, missing func(io.Writer, int) error, ended func()) (log *asyncwriter.Writer) {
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

// LastWordsTime is how long a command waits at its end for a reader to take what it has said.
const LastWordsTime = 2 * time.Second

// LastWords waits until all that a command said is out.
func LastWords(cmd *cobra.Command) {
	end := time.Now().Add(LastWordsTime)
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if w, ok := w.(*asyncwriter.Writer); ok {
			w.Flush(time.Until(end))
		}
	}
}
