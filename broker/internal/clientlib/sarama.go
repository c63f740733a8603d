package clientlib

import "github.com/twmb/franz-go/pkg/kmsg"

// saramaKeepsOrder is the first version of Produce that only releases of sarama from 1.50 on send. The version that sarama names in
// ApiVersions is that of the application, so it cannot tell the releases apart.
const saramaKeepsOrder = 8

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
