package ops

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// Outcome describes how Run executed a write.
type Outcome struct {
	// Answer is the response to the request. It is nil if Run returned an error.
	Answer any
	// Parts is the number of log entries that were applied and not rejected. A part is one entry of a write, and not a partition.
	Parts int
	// FromRead means that the response, or the *Error in its place, came from reading the local state and not from a log entry. A
	// deposed leader may have read stale data, so the proposer must confirm that it is still the leader before it responds.
	FromRead bool
}

// Run executes a write by driving its [Steps]. propose must append one command to the log, wait until the state machine has executed
// it, and return its result. Readers need not see the entry yet. clock returns the proposer's time in Unix ms.
//
// A write of several entries is not atomic. If a later entry fails, the earlier ones remain applied, and the error has the code
// OUTCOME_UNKNOWN.
func Run(w Write, s Settings, read Reader, clock func() int64, propose func(Command) (any, error)) (Outcome, error) {
	steps := w.Begin(s)
	var out Outcome
	for {
		cmd := commandWithoutRead(steps, out.Parts)
		if cmd == nil {
			var err error
			// The read ends the write if it finds nothing left to do, or rejects the request.
			if cmd, err = nextCommand(steps, read, clock); cmd == nil || err != nil {
				out.FromRead = true
				return out.complete(steps, err)
			}
		}
		result, err := propose(cmd)
		if err != nil {
			return out, partialFailure(out.Parts, err)
		}
		if rejection, ok := result.(*Error); ok {
			return out, partialFailure(out.Parts, rejection)
		}
		out.Parts++
		if steps.Took(result) {
			return out.complete(steps, nil)
		}
	}
}

// commandWithoutRead returns the next command if steps can derive it from the previous result, and otherwise nil. The first
// command always needs a read.
func commandWithoutRead(steps Steps, parts int) Command {
	if s, ok := steps.(continuer); ok && parts > 0 {
		return s.nextWithoutRead()
	}
	return nil
}

// nextCommand calls steps.Next in a read transaction. It passes the later of the proposer's clock and the state's, as Apply does.
func nextCommand(steps Steps, read Reader, clock func() int64) (cmd Command, err error) {
	err = read(func(tx *store.ReadTx) error {
		nowMs := clock()
		if s, ok := steps.(proposerClockUser); ok {
			s.setProposerClock(nowMs)
		}
		cmd, err = steps.Next(tx, max(nowMs, tx.Meta().LastClockMs))
		return err
	})
	return cmd, err
}

// complete returns the final outcome of a write: the response of its steps, or else err.
func (o Outcome) complete(steps Steps, err error) (Outcome, error) {
	if err != nil {
		return o, partialFailure(o.Parts, err)
	}
	o.Answer = steps.Answer()
	return o, nil
}

// partialFailure returns the error for a write that failed with err after the given number of entries. An ordinary error promises
// that nothing was changed, so after the first entry it is replaced by OUTCOME_UNKNOWN.
func partialFailure(parts int, err error) error {
	if parts == 0 || errors.Is(err, &Error{Code: OutcomeUnknown}) {
		return err
	}
	return &Error{Code: OutcomeUnknown, Message: fmt.Sprintf("stopped after %d parts, which remain applied: %v", parts, err)}
}
