package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// errUnchanged marks an interruption that came before a command's first change.
var errUnchanged = errors.New("nothing was changed")

// interruptedBeforeChange is nil unless ctx has ended.
func interruptedBeforeChange(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("%w; %w", ctx.Err(), errUnchanged)
}

// unfinishedError ends a command that has made some of its changes.
type unfinishedError struct{ error }

func (u unfinishedError) Unwrap() error { return u.error }

// reportInterruption says what an interrupted command leaves behind. A request that was sent is not taken back.
func reportInterruption(cmd *cobra.Command, err error) {
	if !isDestructive(cmd) {
		return
	}
	outcome := "what was already requested may still take effect"
	if errors.Is(err, errUnchanged) {
		outcome = errUnchanged.Error()
	} else if unfinished, ok := errors.AsType[unfinishedError](err); ok {
		outcome += "; " + printableLines(unfinished.Error())
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "cpnode: interrupted;", outcome)
}
