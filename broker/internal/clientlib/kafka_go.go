package clientlib

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	kafkaGoAPIVersions     = 0
	kafkaGoFindCoordinator = 0
	// kafkaGoWriterMetadata is sent by a Writer. A Reader sends an older version.
	kafkaGoWriterMetadata = 8
)

// kafkaGoVersions are the request versions that tell kafka-go from aiokafka, which must be disconnected to ask for metadata, and so
// needs none of these rules. Both begin each connection with the same version of ApiVersions, which has no name.
var kafkaGoVersions = map[kmsg.Key][]int16{
	kmsg.Produce:   {8},
	kmsg.Fetch:     {10},
	kmsg.Metadata:  {6, kafkaGoWriterMetadata},
	kmsg.JoinGroup: {2},
	kmsg.SyncGroup: {0},
	kmsg.Heartbeat: {0},
}

func (l Library) revealsKafkaGo(request kmsg.Request) bool {
	beginsLikeKafkaGo := l.negotiated && l.apiVersions == kafkaGoAPIVersions
	return beginsLikeKafkaGo && slices.Contains(kafkaGoVersions[kmsg.Key(request.Key())], request.GetVersion())
}

// kafkaGoNeeds has the rules of segmentio/kafka-go, as seen with 0.4.51.
func (l Library) kafkaGoNeeds(rule Rule, request kmsg.Request) bool {
	if rule == GuessCoordinator {
		// It keeps asking a broker that has lost the control plane, and forgets its member ID after an error. It may ask before any
		// request has revealed it, so every client that asks in its version gets the rule, unless that one is known to take errors well.
		return l.isKafkaGo || (hasVersion(request, kmsg.FindCoordinator, kafkaGoFindCoordinator) && !l.Needs(Redirect, nil))
	}
	if !l.isKafkaGo {
		return false
	}
	switch rule {
	case RedirectInDrain:
		// A Reader goes on at the new leader. A Writer is served until it moves by itself, at its next metadata refresh.
		return hasKey(request, kmsg.Fetch)
	case RenewSharedAddress:
		// With acks=0, its default, a Writer never reads from its connections, and a load balancer accepts its writes even after their
		// broker has gone. It closes them itself only if Metadata describes their broker differently than before.
		return hasVersionFrom(request, kmsg.Metadata, kafkaGoWriterMetadata)
	case DismissAtHeartbeat:
		// A Reader looks for its coordinator only after a failed heartbeat, and drops the record that it cannot commit.
		return true
	case DismissAfterBalancer:
		// A Reader that is dismissed opens a new connection, which must lead to another broker.
		return true
	case AwaitHeartbeat:
		// A Reader fails a commit if its coordinator closes before a heartbeat has moved it.
		return hasKey(request, kmsg.Heartbeat) || hasKey(request, kmsg.SyncGroup)
	case FollowGroup:
		// If a member that joins again gets any error, it joins as a new member, and its group waits until the session of the old one
		// has timed out.
		join, isJoin := request.(*kmsg.JoinGroupRequest)
		return isJoin && join.MemberID != ""
	case StayConnected:
		// It does not read from an idle connection, so it notices a disconnection only when a request fails.
		return true
	}
	return false
}
