package clientlib

import "github.com/twmb/franz-go/pkg/kmsg"

// saramaKeepsOrder is the first version of Produce that only releases of sarama from 1.50 on send. The version that sarama names in
// ApiVersions is that of the application, so it cannot tell the releases apart.
const saramaKeepsOrder = 8

// exporterClientID is that of kafka_exporter. By default its sarama sends no ApiVersions, and asks for metadata as kafkajs does.
const exporterClientID = "kafka_exporter"

// For returns the library of a request with this client ID. An exporter needs no rule, and must see the real leaders.
func (l Library) For(clientID string) Library {
	if clientID == exporterClientID && !l.negotiated {
		return Library{name: exporterClientID, negotiated: true}
	}
	return l
}

// saramaNeeds has the rules of sarama, as seen with 1.62.0. Its releases and settings that send no name are not recognized.
func (l Library) saramaNeeds(rule Rule, request kmsg.Request) bool {
	if l.name != "sarama" {
		return false
	}
	switch rule {
	case Redirect:
		// Its producer keeps its leaders until it gets an error. Releases before 1.50 fail the records behind a rejected batch, so
		// they stay where they are.
		return hasVersionFrom(request, kmsg.Produce, saramaKeepsOrder)
	case RedirectInDrain:
		// Its producers and consumers go on at the new leader.
		return true
	case DismissAtHeartbeat:
		// A member then rejoins without an error in the application, which it does not if its coordinator disappears.
		return true
	}
	return false
}
