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
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/asyncwriter"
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
	root := rootCommand()
	root.SetArgs(args)
	root.PersistentPreRunE = func(cmd *cobra.Command, own []string) error { return checkCommandLine(cmd, args, own) }
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	defer lastWords(cmd)
	stderr = cmd.ErrOrStderr()
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errReported):
		return exitFailed
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		reportInterruption(cmd, err)
		return exitInterrupted
	case errors.As(err, new(usageError)):
		fmt.Fprintf(stderr, "cpnode: %s\nSee: %s --help\n", printableLines(err.Error()), asTyped(cmd.CommandPath()))
		return exitUsage
	case errors.Is(err, &ops.Error{Code: ops.Unauthenticated}):
		fmt.Fprintf(stderr, "cpnode: %v (--user, --token-file, --cert-file; on a node's machine --data-dir)\n", printableLines(err.Error()))
		return exitFailed
	default:
		fmt.Fprintf(stderr, "cpnode: %s\n", printableLines(explainNoAnswer(err).Error()))
		return exitFailed
	}
}

// errReported ends a command that has said itself why it failed.
var errReported = errors.New("reported")

// verdict ends a command that has printed what it found; err is that of printing.
func verdict(good bool, err error) error {
	if err == nil && !good {
		return errReported
	}
	return err
}

// usageError is a command line that makes no sense, or a configuration.
type usageError struct{ error }

func (u usageError) Unwrap() error { return u.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// program is how this program was called, for lines that can be pasted.
var program = programOf(os.Args[0])

func programOf(arg0 string) string {
	switch {
	case strings.Contains(arg0, "go-build"):
		return "go run ./cmd/cpnode" // which leaves its binary somewhere
	case strings.HasPrefix(filepath.Base(arg0), "cpnode"):
		return arg0
	}
	return "cpnode" // a test
}

// asTyped is a command line that begins with cpnode, as it would be typed here.
func asTyped(line string) string { return program + strings.TrimPrefix(line, "cpnode") }
