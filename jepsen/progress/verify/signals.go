package verify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// checkSignals requires an alert and the status to report each victim while the fault lasts, and /readyz one that withdraws.
func (c *checker) checkSignals() {
	if len(c.Want.Alerts) == 0 {
		return
	}
	during := slices.DeleteFunc(slices.Clone(c.Samples), func(s Sample) bool { return s.At > c.Fault.End })
	for _, victim := range c.Victims {
		unready := slices.ContainsFunc(during, func(s Sample) bool { return s.Unready[victim] != "" })
		if c.Want.Reaction == Withdraws && !unready {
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
	// The name alone does not count, since "a" is also a word and begins a row of the table of nodes.
	name := regexp.MustCompile(fmt.Sprintf(`^%[1]s:|\b(node|broker) %[1]s\b`, regexp.QuoteMeta(broker)))
	cause := regexp.MustCompile(e.Cause)
	for line := range strings.SplitSeq(status, "\n") {
		if name.MatchString(line) && cause.MatchString(line) {
			return line
		}
	}
	return ""
}
