// Package configerr names what is wrong in a configuration, also for those who know its fields by other names.
package configerr

import (
	"fmt"
	"slices"
)

// Name is that of a field, in Go.
type Name string

// Error is a field whose value will not do.
type Error struct {
	Field   Name
	problem error
	format  string
	args    []any
}

// Errorf says what is wrong with a field, in the manner of fmt.Errorf. Other fields among args are of type Name.
func Errorf(field Name, format string, args ...any) error {
	return &Error{field, fmt.Errorf(format, args...), format, args}
}

// Error is the field and the problem.
func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Field, e.problem) }

// Unwrap is the problem.
func (e *Error) Unwrap() error { return e.problem }

// Renamed is the error where the fields have other names. Without one for its own field it stays as it is.
func (e *Error) Renamed(names map[Name]string) error {
	own, ok := names[e.Field]
	if !ok {
		return e
	}
	args := slices.Clone(e.args)
	for i, a := range args {
		if name, ok := a.(Name); ok && names[name] != "" {
			args[i] = names[name]
		}
	}
	return fmt.Errorf("%s: %w", own, fmt.Errorf(e.format, args...))
}
