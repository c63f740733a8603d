package clientlib

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are the times of a client that needs MoveBetweenTransactions or WakeOffsetSender.
const (
	// BackoffResetAfter is a little more than the default of reconnect.backoff.max.ms. librdkafka doubles its wait with each connection
	// that was short, but does not wait after a connection of this age.
	BackoffResetAfter = 11 * time.Second
	// CoordinatorCacheAge is a little more than librdkafka remembers a coordinator by default.
	CoordinatorCacheAge = 20 * time.Minute
)

// RetriesBatch reports whether a client that needs GuardPurges queues a batch again after an error. UNKNOWN_PRODUCER_ID makes
// librdkafka abort and bump its epoch as OUT_OF_ORDER_SEQUENCE_NUMBER does, but is not retried.
func RetriesBatch(code int16) bool {
	return code == kerr.OutOfOrderSequenceNumber.Code || kerr.IsRetriable(kerr.ErrorForCode(code))
}

// isLibrdkafka also recognizes the bindings, which name themselves, and may name the library in their version.
func (l Library) isLibrdkafka() bool {
	return strings.Contains(l.name, "rdkafka") || strings.Contains(l.version, "rdkafka") || strings.HasPrefix(l.name, "confluent-kafka")
}

// librdkafkaNeeds has the rules of librdkafka and its bindings, as seen with confluent-kafka 2.16.2 for Python.
func (l Library) librdkafkaNeeds(rule Rule, request kmsg.Request) bool {
	if !l.isLibrdkafka() {
		return false
	}
	switch rule {
	case Redirect, RedirectInDrain:
		// The library itself and Confluent's bindings go to another broker without an error in the application. Other bindings are not
		// known to.
		return strings.HasPrefix(l.name, "librdkafka") || strings.HasPrefix(l.name, "confluent-kafka-")
	case ListCrashedBroker:
		// If one response both omits a broker and moves that broker's partitions, the broker's thread races with the move, and resets the
		// new leaders (seen with 2.17). Only the next scan of the topics, up to a second later, finds the leaders again.
		metadata, isMetadata := request.(*kmsg.MetadataRequest)
		return isMetadata && len(metadata.Topics) > 0
	case GuardPurges:
		// It purges its queues when a transaction is aborted or fails, and the purged records leave gaps in its sequences. A batch that
		// gets a retriable error after the purge is queued again but never sent, so the application hangs until the batch times out.
		//
		// If it purges a batch that was stored but whose response was lost, it gives the same sequences to records of its next
		// transaction. Kafka takes their batch for a retry and acknowledges it, and the transaction commits without it.
		//
		// The broker can tell a gap from a batch that has overtaken another, because librdkafka retries from the oldest batch on, and
		// awaits all responses of one broker before it sends a partition to another.
		produce, isProduce := request.(*kmsg.ProduceRequest)
		return isProduce && produce.TransactionID != nil
	case MoveBetweenTransactions:
		// A redirect is a retriable error, which could hang an abort. A disconnection makes it ask for metadata too.
		return true
	case WakeOffsetSender:
		// After AddOffsetsToTxn it waits for a connection to the group's coordinator that it remembers, for ever if that broker has left.
		// It looks for the present one only when any of its connections changes state.
		return true
	case AcceptEmptyAbort:
		// It aborts without waiting to hear that the transaction has opened, and takes INVALID_TXN_STATE as fatal. It repeats a commit
		// until it knows the result, so such an abort cannot mean the transaction that was committed last.
		return true
	}
	return false
}
