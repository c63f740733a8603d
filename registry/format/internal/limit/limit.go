// Package limit holds the bounds that all schema formats share. Package format exports and explains them.
package limit

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// The bounds on a schema's text and on one record.
const (
	Nesting     = 200
	RecordBytes = 16 << 20
	Values      = 500_000
)

// The errors of a record that exceeds a bound.
var (
	ErrNesting     = fmt.Errorf("nested more than %d levels deep", Nesting)
	ErrRecordBytes = Exceeded(fmt.Sprintf("the record takes more than %d MiB", RecordBytes>>20))
	ErrValues      = Exceeded(fmt.Sprintf("the record has more than %d values", Values))
)

// Exceeded returns an error of a record that grows too large. It is a datum.ErrBudget.
func Exceeded(text string) error { return exceeded(text) }

type exceeded string

func (e exceeded) Error() string      { return string(e) }
func (exceeded) Is(target error) bool { return target == datum.ErrBudget }
