package clientlib

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The versions of the requests that kafkajs sends.
const (
	kafkajsAPIVersions     = 2
	kafkajsMetadata        = 6
	kafkajsProduce         = 7
	kafkajsFetch           = 11
	kafkajsFindCoordinator = 2
	kafkajsSyncGroup       = 3
	kafkajsHeartbeat       = 3
	kafkajsOffsetCommit    = 5
	kafkajsTxnOffsetCommit = 1
)

// RejoinErrors make a client that needs WithholdRejoinErrors send FindCoordinator at once. A request that gets one has had no effect.
var RejoinErrors = []*kerr.Error{kerr.NotCoordinator, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID}

// kafkajsNeeds has the rules of kafkajs, as seen with 2.2.4. It sends no name, and sends ApiVersions on its first connection only. So
// any connection without that request may be one of its own, and most rules also look at the version of the request.
//
// It does not retry AddOffsetsToTxn, and looks for its coordinator before each request, so a draining broker goes on
// coordinating its transactions, as it does for every library without the rule Redirect.
//
// The group coordinator sees no connection, and has one more rule, for which it recognizes the library by its assignor: see
// kafkajsSyncTimeout in package group.
func (l Library) kafkajsNeeds(rule Rule, request kmsg.Request) bool {
	if l.negotiated && l.apiVersions != kafkajsAPIVersions {
		return false
	}
	switch rule {
	case RedirectInDrain:
		// Its consumer goes on at the new leader. Its producer would fail a request that waits for a throttle when the connection ends.
		return !l.negotiated && hasVersion(request, kmsg.Fetch, kafkajsFetch)
	case NameOneLeader:
		// When one broker fails its part of a send, it partitions all the records anew and skips the brokers that have responded, which
		// loses some records and duplicates others. When the rack of an address changes, it closes its connections to that address,
		// fails the next request on the new ones, and may end its consumer.
		return hasVersion(request, kmsg.Metadata, kafkajsMetadata)
	case DismissAtHeartbeat:
		// A member then rejoins without an error in the application, which it does not if its coordinator disappears.
		return hasVersion(request, kmsg.Heartbeat, kafkajsHeartbeat)
	case AwaitHeartbeat:
		// A disconnection may fail a request, and its consumer crashes at the sixth failure since it last rejoined. It rejoins up to 5 s
		// after its heartbeat has failed, and may crash if a broker that it knows is gone by then.
		return hasVersion(request, kmsg.Heartbeat, kafkajsHeartbeat) || hasVersion(request, kmsg.SyncGroup, kafkajsSyncGroup)
	case FollowGroup:
		// It does not retry TxnOffsetCommit, and looks for the coordinator each time, at a broker whose view may be late.
		return hasVersion(request, kmsg.TxnOffsetCommit, kafkajsTxnOffsetCommit)
	case GuessCoordinator:
		// It keeps asking a broker that has lost the control plane.
		return true
	case RejoinAfterFailedCommit:
		// After COORDINATOR_NOT_AVAILABLE its consumer crashes and pauses for 15 s. After REBALANCE_IN_PROGRESS it rejoins at once.
		return hasVersion(request, kmsg.OffsetCommit, kafkajsOffsetCommit)
	case WithholdRejoinErrors:
		// Behind a load balancer it knows one broker. If a connection closes on its FindCoordinator, it has nobody else to ask, and its
		// consumer ends for good. It recovers if any other request is cut off.
		return true
	case MoveAtProduce:
		// Behind a load balancer it does not retry FindCoordinator on a closed connection, and it never retries AddOffsetsToTxn,
		// TxnOffsetCommit or EndTxn. One of these may follow any response and any pause, also the end of a transaction.
		return isKafkajsTransaction(request)
	case PromptMetadata:
		// Before each step of a transaction it asks a random broker of its list for the coordinator, and fails if it draws ones that
		// have gone too often. An ID that it does not know makes it refresh that list.
		return isKafkajsTransaction(request)
	}
	return false
}

// isKafkajsTransaction reports whether a request shows that its sender is a transactional producer.
func isKafkajsTransaction(request kmsg.Request) bool {
	const transactionKey = 1 // a key type of FindCoordinator
	switch r := request.(type) {
	case *kmsg.FindCoordinatorRequest:
		return r.Version == kafkajsFindCoordinator && r.CoordinatorType == transactionKey
	case *kmsg.ProduceRequest:
		return r.Version == kafkajsProduce && r.TransactionID != nil && *r.TransactionID != ""
	}
	return false
}
