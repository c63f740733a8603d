// Package configerr reports invalid configuration fields, and translates their Go names to keys or flags.
package configerr

import (
	"fmt"
	"slices"
)

// Name is the Go name of a field.
type Name string

// Error describes a field with an invalid value.
type Error struct {
	Field   Name
	problem error
	format  string
	args    []any
}

// Errorf formats an Error like fmt.Errorf. Pass other fields in args as a Name.
func Errorf(field Name, format string, args ...any) error {
	return &Error{field, fmt.Errorf(format, args...), format, args}
}

// Error returns the field's name and the problem.
func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Field, e.problem) }

// Unwrap returns the problem.
func (e *Error) Unwrap() error { return e.problem }

// Renamed returns the error with translated field names. It is unchanged if its own field has no translation.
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
