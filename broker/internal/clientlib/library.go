// Package clientlib recognizes the library that a Kafka client uses, and knows what each library tolerates.
//
// Libraries differ in what moves them to another broker without harm. Most name themselves in ApiVersions (KIP-511), and the others
// are recognized by the versions of their requests. A library that is not recognized gets no error from a planned change: it is
// served for most of a drain, and then disconnected between two requests.
package clientlib

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Library is what one connection has revealed of its client's library. The zero value is a client that has not sent ApiVersions.
type Library struct {
	name, version string // empty if the client has not sent them on this connection
	negotiated    bool   // the client has sent ApiVersions on this connection
	apiVersions   int16  // the version of that request
	kafkaGo       bool   // see Refine
}

// Of returns the library that has sent an ApiVersions request.
func Of(r *kmsg.ApiVersionsRequest) Library {
	return Library{name: r.ClientSoftwareName, version: r.ClientSoftwareVersion, negotiated: true, apiVersions: r.Version}
}

// The versions of the requests that some libraries send.
const (
	kafkajsAPIVersions     = 2
	KafkajsMetadata        = 6
	KafkajsHeartbeat       = 3
	KafkajsOffsetCommit    = 5
	KafkajsTxnOffsetCommit = 1
	KafkajsProduce         = 7
	KafkajsFindCoordinator = 2
	KafkajsFetch           = 11

	// PlatformaticMetadata is sent by @platformatic/kafka.
	PlatformaticMetadata = 12
	// KafkaGoTransportMetadata is sent by a Writer of kafka-go. A Reader sends an older version.
	KafkaGoTransportMetadata = 8
	// SaramaKeepsOrder is the first version of Produce that only releases of sarama from 1.50 on send. Earlier ones fail the
	// records behind a rejected batch. The version that sarama names in ApiVersions is that of the application.
	SaramaKeepsOrder = 8
)

// kafkaGoVersions are the request versions that tell kafka-go from aiokafka, which must be disconnected to ask for metadata.
// Both begin each connection with version 0 of ApiVersions.
var kafkaGoVersions = map[kmsg.Key][]int16{
	kmsg.Produce:   {8},
	kmsg.Fetch:     {10},
	kmsg.Metadata:  {6, KafkaGoTransportMetadata},
	kmsg.JoinGroup: {2},
	kmsg.SyncGroup: {0},
	kmsg.Heartbeat: {0},
}

// Refine learns from the version of a later request, and reports whether that has changed the library.
func (l *Library) Refine(key kmsg.Key, version int16) bool {
	if l.kafkaGo || !l.negotiated || l.apiVersions != 0 || !slices.Contains(kafkaGoVersions[key], version) {
		return false
	}
	l.kafkaGo = true
	return true
}

// IsSarama recognizes sarama, except for its releases and settings that send no name.
func (l Library) IsSarama() bool { return l.name == "sarama" }

// IsKafkaGo recognizes segmentio/kafka-go. It does not read from an idle connection, so it notices a disconnection only when a
// request fails.
func (l Library) IsKafkaGo() bool { return l.kafkaGo }

// IsFranzGo recognizes franz-go. Its producer asks for metadata at most every five seconds, however often it is rejected.
func (l Library) IsFranzGo() bool { return l.name == "kgo" }

// IsLibrdkafka recognizes librdkafka and its bindings.
func (l Library) IsLibrdkafka() bool {
	return strings.Contains(l.name+l.version, "rdkafka") || strings.HasPrefix(l.name, "confluent-kafka")
}

// MayBeKafkajs is true for kafkajs, and for other libraries too, because kafkajs sends ApiVersions on its first connection only.
func (l Library) MayBeKafkajs() bool { return !l.negotiated || l.apiVersions == kafkajsAPIVersions }

// IsKafkajsTransaction reports whether a request comes from a transactional producer of kafkajs, which looks for its coordinator
// before each step.
func (l Library) IsKafkajsTransaction(request kmsg.Request) bool {
	const transactionKey = 1 // a key type of FindCoordinator
	switch r := request.(type) {
	case *kmsg.FindCoordinatorRequest:
		return l.MayBeKafkajs() && r.Version == KafkajsFindCoordinator && r.CoordinatorType == transactionKey
	case *kmsg.ProduceRequest:
		return l.MayBeKafkajs() && r.Version == KafkajsProduce && r.TransactionID != nil && *r.TransactionID != ""
	}
	return false
}

// relocatablePrefixes begin the names of the libraries that take a redirect without harm.
var relocatablePrefixes = []string{"apache-kafka-java", "librdkafka", "confluent-kafka-", "kgo", "kafka-python"}

// IsRelocatable reports whether the library goes to another broker after NOT_LEADER_OR_FOLLOWER or NOT_COORDINATOR, without an
// error in the application.
func (l Library) IsRelocatable() bool {
	return slices.ContainsFunc(relocatablePrefixes, func(prefix string) bool { return strings.HasPrefix(l.name, prefix) })
}

// RelocatesProducer is IsRelocatable for an idempotent producer. One of sarama keeps its leaders until it gets an error.
func (l Library) RelocatesProducer(produceVersion int16) bool {
	return l.IsRelocatable() || (l.IsSarama() && produceVersion >= SaramaKeepsOrder)
}

// TakesProduceRedirect reports whether a producer is known to go on after NOT_LEADER_OR_FOLLOWER from a broker that leaves.
func (l Library) TakesProduceRedirect() bool { return l.IsRelocatable() || l.IsSarama() }

// TakesFetchRedirect reports whether a consumer is known to go on after NOT_LEADER_OR_FOLLOWER from a broker that leaves.
func (l Library) TakesFetchRedirect(fetchVersion int16) bool {
	return l.IsRelocatable() || l.IsSarama() || l.IsKafkaGo() || (!l.negotiated && fetchVersion == KafkajsFetch)
}

// NeedsOneLeader recognizes the libraries that go wrong if the partitions of one request get different leaders.
//
// When one broker fails its part of a send, kafkajs partitions all the records anew and skips the brokers that have responded,
// which loses some records and duplicates others. @platformatic/kafka repeats a failed fetch as a whole, and ends its consumer
// unless one broker leads all its partitions. It names itself on its first connection only.
func (l Library) NeedsOneLeader(metadataVersion int16) bool {
	isKafkajs := l.MayBeKafkajs() && metadataVersion == KafkajsMetadata
	isPlatformatic := l.name == "platformatic-kafka" || (!l.negotiated && metadataVersion == PlatformaticMetadata)
	return isKafkajs || isPlatformatic
}

// MovesAtHeartbeat recognizes the group members that rejoin without an error in the application if a heartbeat gets
// NOT_COORDINATOR, but not if their coordinator disappears. A Reader of kafka-go then drops the record that it cannot commit.
func (l Library) MovesAtHeartbeat(heartbeatVersion int16) bool {
	return l.IsKafkaGo() || l.IsSarama() || (l.MayBeKafkajs() && heartbeatVersion == KafkajsHeartbeat)
}

// RestartsOnUnavailableCoordinator recognizes kafkajs. If a commit gets COORDINATOR_NOT_AVAILABLE, its consumer crashes and
// pauses for 15 s. After REBALANCE_IN_PROGRESS it rejoins at once.
func (l Library) RestartsOnUnavailableCoordinator(commitVersion int16) bool {
	return l.MayBeKafkajs() && commitVersion == KafkajsOffsetCommit
}
