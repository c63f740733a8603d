package clientlib

import "strings"

// kafkaPythonNeeds has the rules of the releases of kafka-python that name themselves. No client suite runs this library.
func (l Library) kafkaPythonNeeds(rule Rule) bool {
	if !strings.HasPrefix(l.name, "kafka-python") {
		return false
	}
	// It goes to another broker without an error in the application.
	return rule == Redirect || rule == RedirectInDrain
}
