package plane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// trial is a sequence of dependent steps with a sticky error, like bufio.Writer: after an error, all steps but
// cleanups do nothing and return zero values. It is not safe for concurrent use, so client calls return their
// errors instead.
type trial struct {
	ctx context.Context
	dir string
	err error
}

func (t *trial) failed() bool { return t.err != nil }

// check records errors, and reports whether there are none so far.
func (t *trial) check(errs ...error) bool {
	if err := errors.Join(errs...); err != nil {
		t.err = errors.Join(t.err, err)
	}
	return !t.failed()
}

// expect fails the trial unless something holds.
func (t *trial) expect(holds bool, format string, args ...any) {
	if !holds && !t.failed() {
		t.err = fmt.Errorf(format, args...)
	}
}

// try runs fn as a step.
func try[T any](t *trial, fn func() (T, error)) (result T) {
	if t.failed() {
		return result
	}
	result, err := fn()
	t.check(err)
	return result
}

func (t *trial) tempDir(prefix string) string {
	return try(t, func() (string, error) { return os.MkdirTemp(t.dir, prefix) })
}

const (
	pollInterval = time.Millisecond
	pollTimeout  = time.Minute
)

// poll waits until cond holds.
func (t *trial) poll(what string, cond func() bool) {
	ctx, cancel := context.WithTimeout(t.ctx, pollTimeout)
	defer cancel()
	for !t.failed() && !cond() {
		err := sleep.For(ctx, pollInterval)
		t.expect(err == nil, "wait for %s: %w", what, err)
	}
}

// during lets n clients repeat fn for as long as work takes. The context of work ends when one of them fails.
func (t *trial) during(n int, fn call, work func(context.Context)) sample {
	return try(t, func() (sample, error) { return runClients(t.ctx, n, fn, work) })
}

func (t *trial) runFor(n int, d time.Duration, fn call) sample {
	return t.during(n, fn, func(ctx context.Context) { sleep.For(ctx, d) })
}

// measure runs n clients for d, after a warm-up of a fifth of it that is not counted.
func (t *trial) measure(n int, d time.Duration, fn call) sample {
	t.runFor(n, d/5, fn)
	return t.runFor(n, d, fn)
}

// timed adds one call of fn to a sample.
func (t *trial) timed(s *sample, fn func()) {
	if t.failed() || !t.check(t.ctx.Err()) {
		return
	}
	began := time.Now()
	fn()
	s.add(time.Since(began))
}
