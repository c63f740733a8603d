// Package clientlib recognizes the library that a Kafka client uses, and says what a broker must do differently for it.
//
// A handler asks whether the connection's [Library] needs a [Rule], and never names a library. rules.go says what a broker does under
// each rule. Each library has one file, which says how it is recognized, which rules it needs, why, and in which versions.
//
// Most libraries name themselves in ApiVersions (KIP-511), and the others are recognized by the versions of their requests. A library
// that is not recognized gets no error from a planned change: it is served for most of a drain, and then disconnected between two
// requests.
package clientlib

import "github.com/twmb/franz-go/pkg/kmsg"

// Library is what one connection has revealed of its client's library. The zero value is a client that has not sent ApiVersions.
type Library struct {
	name, version string // empty if the client has not sent them on this connection
	negotiated    bool   // the client has sent ApiVersions on this connection
	apiVersions   int16  // the version of that request
	isKafkaGo     bool   // see Refine
}

// Of returns the library that has sent an ApiVersions request.
func Of(r *kmsg.ApiVersionsRequest) Library {
	return Library{name: r.ClientSoftwareName, version: r.ClientSoftwareVersion, negotiated: true, apiVersions: r.Version}
}

// Refine learns from the version of a later request, and reports whether that has changed the library.
func (l *Library) Refine(request kmsg.Request) bool {
	if l.isKafkaGo || !l.revealsKafkaGo(request) {
		return false
	}
	l.isKafkaGo = true
	return true
}

// Needs reports whether a rule applies to a request of the library. With a nil request, it reports whether the rule applies to the
// connection whatever it sends. A connection that may belong to several libraries gets the rules of all of them.
func (l Library) Needs(rule Rule, request kmsg.Request) bool {
	return l.javaNeeds(rule) ||
		l.librdkafkaNeeds(rule, request) ||
		l.franzGoNeeds(rule) ||
		l.kafkaPythonNeeds(rule) ||
		l.saramaNeeds(rule, request) ||
		l.kafkaGoNeeds(rule, request) ||
		l.kafkajsNeeds(rule, request) ||
		l.platformaticNeeds(rule, request)
}

func hasKey(request kmsg.Request, key kmsg.Key) bool {
	return request != nil && request.Key() == int16(key)
}

func hasVersion(request kmsg.Request, key kmsg.Key, version int16) bool {
	return hasKey(request, key) && request.GetVersion() == version
}

func hasVersionFrom(request kmsg.Request, key kmsg.Key, oldest int16) bool {
	return hasKey(request, key) && request.GetVersion() >= oldest
}
