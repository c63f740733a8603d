// Command cpnode is a Kafka broker that stores records in object storage: a node of a cluster, and
// the tools to try it, to operate it and to look into what it stored.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/internal/base/asyncwriter"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The exit codes.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130 // as shells say it of Ctrl-C
)

func main() {
	store.ChildMain() // does not return in a child that looks at a damaged file
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)                        // a second signal ends the process at once, but see drain
	log.SetOutput(asyncwriter.New(os.Stderr, nil, nil)) // for Go's own packages, which would wait for a reader that stands still
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run carries out one command line and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return execute(ctx, rootFor(args), args, stdin, stdout, stderr)
}

// execute is run with a given tree of commands.
func execute(ctx context.Context, root *cobra.Command, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	root.SetArgs(args)
	root.PersistentPreRunE = func(cmd *cobra.Command, own []string) error { return guard.CheckCommandLine(cmd, args, own) }
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	defer console.LastWords(cmd)
	stderr = cmd.ErrOrStderr()
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, cli.ErrReported):
		return exitFailed
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		guard.ReportInterruption(cmd, err)
		return exitInterrupted
	case cli.IsUsage(err), review.HasCode(err, review.Invalid):
		fmt.Fprintf(stderr, "cpnode: %s\nSee: %s --help\n", output.PrintableLines(err.Error()), cli.AsTyped(cmd.CommandPath()))
		return exitUsage
	case errors.Is(err, &ops.Error{Code: ops.Unauthenticated}):
		fmt.Fprintf(stderr, "cpnode: %v (--user, --token-file, --cert-file; on a node's machine --data-dir)\n",
			output.PrintableLines(err.Error()))
		return exitFailed
	default:
		fmt.Fprintf(stderr, "cpnode: %s\n", output.PrintableLines(remedy.Explain(connection.ExplainNoAnswer(err))))
		return exitFailed
	}
}
