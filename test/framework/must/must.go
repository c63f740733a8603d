// Package must lets a scenario of the harness read like a test: its first step that fails ends it, as
// t.Fatal would, and deferred calls clean up.
//
// A scenario runs under Try or Catch, on their goroutine, and they return the failure as an error.
// What scenarios call in other packages returns errors as usual.
package must

import (
	"errors"
	"fmt"
)

// failure distinguishes a failed scenario from the panic of a bug.
type failure struct{ error }

// Do ends the scenario if there is an error.
func Do(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// Get is Do for a step with a result.
func Get[T any](result T, err error) T {
	Do(err)
	return result
}

// Fail ends the scenario with an error formatted by fmt.Errorf.
func Fail(format string, args ...any) { Do(fmt.Errorf(format, args...)) }

// Hold is Fail unless ok.
func Hold(ok bool, format string, args ...any) {
	if !ok {
		Fail(format, args...)
	}
}

// In runs a step, and prefixes its failure with the step's name.
func In(where string, step func()) {
	err := Try(step)
	Hold(err == nil, "%s: %w", where, err)
}

// Try runs a scenario, and returns its failure, if any.
func Try(scenario func()) (err error) {
	defer Catch(&err)
	scenario()
	return nil
}

// Catch must be the first deferred call of a scenario. It puts the failure before any other error in err.
func Catch(err *error) {
	switch ended := recover().(type) {
	case nil:
	case failure:
		*err = errors.Join(ended.error, *err)
	default:
		panic(ended)
	}
}
