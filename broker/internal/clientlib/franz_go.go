package clientlib

import "strings"

const franzGoName = "kgo"

// franzGoNeeds has the rules of franz-go, as seen with 1.22.4.
func (l Library) franzGoNeeds(rule Rule) bool {
	if rule == Redirect || rule == RedirectInDrain {
		// It goes to another broker without an error in the application.
		return strings.HasPrefix(l.name, franzGoName)
	}
	if l.name != franzGoName {
		return false
	}
	switch rule {
	case RepeatRedirects:
		// Its producer asks for metadata at most every five seconds, however often it is rejected. So it may ignore a first redirect,
		// and would stand still if it were rejected all that time.
		return true
	case ServePlainProducer:
		// It needs no error to move, because it refreshes its metadata when it cannot connect.
		return true
	case ServeNewConnection:
		// After a reset at its first request, it concludes that the port needs TLS.
		return true
	case ReadAhead:
		// If one of its writes blocks for 10 s, it closes the connection and sends everything again, including the records that are
		// being uploaded. It has only a few requests in flight.
		return true
	}
	return false
}
