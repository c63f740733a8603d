// Package problem defines the problems that the cluster status reports. Each problem has a stable code, a severity, a title and a remedy.
//
// Programs select a problem by its code, so the text of any message can change. The package that detects a problem attaches the code to
// its error, and the status looks the code up in the table.
package problem

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Code identifies a problem in JSON output and in the troubleshooting guide. A released code is never renamed or reused.
type Code string

// The severities of problems, which have the values of api.Severity.
const (
	info     = "healthy"
	degraded = "degraded"
	down     = "down"
)

// Description is a row of the table.
type Description struct {
	Severity string
	Title    string
	// Remedy encloses commands and config keys in backticks.
	Remedy string
}

var table = map[Code]Description{}

// define adds a row to the table. The title and the remedy can contain the placeholder {}, for which Describe inserts the subject.
func define(code Code, severity, title, remedy string) Code {
	if _, exists := table[code]; exists {
		panic("problem: duplicate code " + code)
	}
	table[code] = Description{severity, title, remedy}
	return code
}

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(table)) }

// IsKnown reports whether the table has the code. A later release can report codes that this release does not know.
func (c Code) IsKnown() bool {
	_, exists := table[c]
	return exists
}

// Describe returns the row of a known code, for the given subject, such as the ID of a node.
func (c Code) Describe(subject string) Description {
	d := table[c]
	d.Title = strings.ReplaceAll(d.Title, "{}", subject)
	d.Remedy = strings.ReplaceAll(d.Remedy, "{}", subject)
	return d
}

// Error attaches a code to an error, without changing the error's message.
type Error struct {
	Code Code
	// Owner is the ID of the cluster that owns the object store prefix. It is set only for the code PrefixOwned.
	Owner string
	Err   error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Errorf formats an error that has the code.
func (c Code) Errorf(format string, args ...any) error {
	return &Error{Code: c, Err: fmt.Errorf(format, args...)}
}

// CodeOf returns the outermost code that is attached to err, or fallback if err has no code.
func CodeOf(err error, fallback Code) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return fallback
}
