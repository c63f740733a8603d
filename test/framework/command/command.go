// Package command is the shared main function of the harness's commands.
package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

// Main runs a command with this process's arguments until it returns or is interrupted. On an error it exits with
// status 1.
func Main(name string, run func(ctx context.Context, args []string, out io.Writer) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	End(name, err)
}

// End exits with status 1 if there is an error.
func End(name string, err error) {
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}

// NewDir creates the directory that the only positional argument names, and returns its path.
func NewDir(flags *flag.FlagSet) (string, error) {
	if flags.NArg() != 1 {
		return "", errors.New("name one directory, which is made")
	}
	dir, err := filepath.Abs(flags.Arg(0))
	if err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o700)
}
