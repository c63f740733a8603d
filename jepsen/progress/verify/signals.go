package verify

import (
	"regexp"
	"slices"
	"strings"
)

// checkSignals requires /readyz, an alert and the status to report a victim that is to withdraw, while the fault lasts.
func (c *checker) checkSignals() {
	if c.Want.Reaction != Withdraws {
		return
	}
	during := slices.DeleteFunc(slices.Clone(c.Samples), func(s Sample) bool { return s.At > c.Fault.End })
	for _, victim := range c.Victims {
		if !slices.ContainsFunc(during, func(s Sample) bool { return s.Unready[victim] != "" }) {
			c.fail(Unreported, "/readyz of %s never fails with a reason", victim)
		}
		if !slices.ContainsFunc(during, func(s Sample) bool { return c.Want.alerted(s.Alerts, victim) }) {
			c.fail(Unreported, "none of the alerts %v names %s", c.Want.Alerts, victim)
		}
		if !slices.ContainsFunc(during, func(s Sample) bool { return c.Want.StatusLine(s.Status, victim) != "" }) {
			c.fail(Unreported, "no line of the status names %s and matches %q", victim, c.Want.Cause)
		}
	}
}

func (e *Expectation) alerted(firing []Alert, victim string) bool {
	return slices.ContainsFunc(e.Alerts, func(want Alert) bool {
		want.Broker = victim
		return slices.Contains(firing, want)
	})
}

// StatusLine returns the line of `cpnode cluster status` that names the broker and the expected cause, or "".
func (e *Expectation) StatusLine(status, broker string) string {
	// The name must be followed by punctuation, since "a" is also a word and begins a row of the table of nodes.
	name := regexp.MustCompile(`(^|[ (])` + regexp.QuoteMeta(broker) + `[:),]`)
	cause := regexp.MustCompile(e.Cause)
	for line := range strings.SplitSeq(status, "\n") {
		if name.MatchString(line) && cause.MatchString(line) {
			return line
		}
	}
	return ""
}
