package datum

import (
	"cmp"
	"errors"
	"fmt"
)

// Budget is what reading a record costs. A schema lets a few bytes stand for many values, or for long names.
type Budget struct {
	// Steps are the values that are made or visited.
	Steps int
	// Bytes is the text that is copied, built, or repeated from the schema.
	Bytes int
}

// MaxBudget has room for a record of 16 MiB with 500,000 fields and items, which some formats visit twice.
var MaxBudget = Budget{Steps: 1_600_000, Bytes: 40 << 20}

// ErrBudget means that a record grows to more than its budget.
var ErrBudget = errors.New("the record grows too large when it is decoded")

// Read reads a record within the budget, whether or not the reader calls Meter itself.
func (a *Arena) Read(r Reader, record []byte) (Value, error) {
	return a.Meter(func() (Value, error) { return r.Read(record, a) })
}

// Meter calls read with the budget of one record, and returns ErrBudget as soon as that is exceeded. A call within read shares its budget.
func (a *Arena) Meter(read func() (Value, error)) (v Value, err error) {
	if a.metering {
		return read()
	}
	a.metering = true
	a.left = cmp.Or(a.Budget, MaxBudget)
	a.exceeded = nil
	defer func() {
		a.metering = false
		if a.exceeded == nil {
			return
		}
		_ = recover() // the panic of Charge, unless the reader has turned that into an error
		v = Value{}
		err = a.exceeded
	}()
	return read()
}

// Charge takes from the budget of the record, before the memory is allocated wherever its size is known. If too little is left, it does
// not return but ends Meter, so that no reader can overlook it. Outside of Meter it does nothing.
func (a *Arena) Charge(steps, bytes int) {
	if !a.metering {
		return
	}
	a.left.Steps -= steps
	a.left.Bytes -= bytes
	a.Spent.Steps += steps
	a.Spent.Bytes += bytes
	if a.left.Steps < 0 || a.left.Bytes < 0 {
		a.exceed(a.left.Steps < 0)
	}
}

func (a *Arena) exceed(inSteps bool) {
	budget := cmp.Or(a.Budget, MaxBudget)
	a.exceeded = fmt.Errorf("%w: to more than %d bytes", ErrBudget, budget.Bytes)
	if inSteps {
		a.exceeded = fmt.Errorf("%w: to more than %d values", ErrBudget, budget.Steps)
	}
	panic(a.exceeded)
}

// Text returns Bytes that are no part of the record, and charges them.
func (a *Arena) Text(b []byte) Value {
	a.Charge(0, len(b))
	return Bytes(b)
}

// AppendJSON is the function of that name, and charges the text as it grows: it repeats the names of fields for each item of a list.
func (a *Arena) AppendJSON(b []byte, t *Type, v *Value) []byte {
	charged := len(b)
	var appendValue func(b []byte, t *Type, v *Value) []byte
	appendValue = func(b []byte, t *Type, v *Value) []byte {
		if len(v.Items) == 0 {
			b = AppendJSON(b, t, v)
		} else {
			b = AppendItems(b, t, v, func(b []byte, field int, item *Value) []byte { return appendValue(b, t.Fields[field].Type, item) })
		}
		a.Charge(0, len(b)-charged)
		charged = len(b)
		return b
	}
	return appendValue(b, t, v)
}
