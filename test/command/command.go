// Package command is what the commands of the harness have in common.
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

// Main runs a command with the arguments of this process until it ends or is told to. An error
// ends the process with 1.
func Main(name string, run func(ctx context.Context, args []string, out io.Writer) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	End(name, err)
}

// End ends the process with 1 if there is an error.
func End(name string, err error) {
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}

// NewDir makes the directory that is the one argument beside the flags, and returns its path.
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
