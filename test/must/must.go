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

// failure tells the end of a scenario from the panic of a bug.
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

// Fail ends the scenario with an error as fmt.Errorf makes it.
func Fail(format string, args ...any) { Do(fmt.Errorf(format, args...)) }

// Hold is Fail unless ok.
func Hold(ok bool, format string, args ...any) {
	if !ok {
		Fail(format, args...)
	}
}

// In runs a step, whose failure says first where it was.
func In(where string, step func()) {
	err := Try(step)
	Hold(err == nil, "%s: %w", where, err)
}

// Try runs a scenario, and returns what ended it early.
func Try(scenario func()) (err error) {
	defer Catch(&err)
	scenario()
	return nil
}

// Catch is deferred first by a function that is a scenario. The failure goes before what else err holds.
func Catch(err *error) {
	switch ended := recover().(type) {
	case nil:
	case failure:
		*err = errors.Join(ended.error, *err)
	default:
		panic(ended)
	}
}
