package clientlib

import "strings"

// javaNeeds has the rules of Apache Kafka's Java client, as seen with 4.4.0.
func (l Library) javaNeeds(rule Rule) bool {
	if !strings.HasPrefix(l.name, "apache-kafka-java") {
		return false
	}
	switch rule {
	case Redirect, RedirectInDrain:
		// It goes to another broker without an error in the application.
		return true
	case Pace:
		// It builds a request only after the throttle time, so the request has the records that have accumulated meanwhile.
		return true
	}
	return false
}
