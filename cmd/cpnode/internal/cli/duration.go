package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/base/quantity"
)

// DurationVar adds a flag for a duration. Besides Go's units it accepts days and weeks, as configuration keys do.
func DurationVar(c *cobra.Command, to *time.Duration, name string, value time.Duration, usage string) {
	*to = value
	c.Flags().Var((*durationValue)(to), name, usage)
}

// Duration is DurationVar for a new variable.
func Duration(c *cobra.Command, name string, value time.Duration, usage string) *time.Duration {
	to := new(time.Duration)
	DurationVar(c, to, name, value, usage)
	return to
}

type durationValue time.Duration

func (d *durationValue) String() string { return time.Duration(*d).String() }
func (d *durationValue) Type() string   { return "duration" }

func (d *durationValue) Set(text string) error {
	parsed, err := time.ParseDuration(text) // which also accepts zero
	if err != nil {
		parsed, err = quantity.Duration(text)
	}
	if err == nil {
		*d = durationValue(parsed)
	}
	return err
}
