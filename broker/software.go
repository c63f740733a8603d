package broker

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// software is a client's library, as it names itself in ApiVersions (KIP-511). Libraries differ in what moves them to
// another broker without harm, and those without a name are recognized by their request versions. A library that is not
// recognized gets no error from a planned change: it is served for most of a drain, and then disconnected between requests.
type software struct {
	name, version string // empty on a connection whose client has not sent them
	negotiated    bool   // the client has sent ApiVersions on this connection
	apiVersions   int16  // the version of that request
	kafkaGo       bool   // see recognize
}

func (c *connection) software() software {
	if s := c.named.Load(); s != nil {
		return *s
	}
	return software{}
}

// relocatableClients are the beginnings of the names whose clients take a redirect without harm.
var relocatableClients = []string{"apache-kafka-java", "librdkafka", "confluent-kafka-", "kgo", "kafka-python"}

// saramaKeepsOrder is the first version of Produce that only releases of sarama from 1.50 on send. Earlier ones fail the
// records behind a rejected batch. The version that sarama names is that of the application.
const saramaKeepsOrder = 8

func (s software) isRelocatable() bool {
	return slices.ContainsFunc(relocatableClients, func(prefix string) bool { return strings.HasPrefix(s.name, prefix) })
}

// relocatesProducer is isRelocatable for an idempotent producer. One of sarama keeps its leaders until it gets an error.
func (s software) relocatesProducer(produceVersion int16) bool {
	return s.isRelocatable() || (s.isSarama() && produceVersion >= saramaKeepsOrder)
}

// isKnownProducer reports whether a producer is known to go on after NOT_LEADER_OR_FOLLOWER from a broker that leaves.
func (s software) isKnownProducer() bool { return s.isRelocatable() || s.isSarama() }

// isSarama is false for its releases and settings that send no name.
func (s software) isSarama() bool { return s.name == "sarama" }

// The versions of the requests that kafkajs and @platformatic/kafka send.
const (
	kafkajsAPIVersions     = 2
	kafkajsMetadata        = 6
	kafkajsHeartbeat       = 3
	kafkajsOffsetCommit    = 5
	kafkajsTxnOffsetCommit = 1
	kafkajsProduce         = 7
	kafkajsFindCoordinator = 2
	kafkajsFetch           = 11
	platformaticMetadata   = 12
)

// mayBeKafkajs is true for other libraries too. kafkajs sends ApiVersions on its first connection only.
func (s software) mayBeKafkajs() bool { return !s.negotiated || s.apiVersions == kafkajsAPIVersions }

// isKafkajsTransaction recognizes a transactional producer of kafkajs, which looks for its coordinator before each step.
func (s software) isKafkajsTransaction(request kmsg.Request) bool {
	switch r := request.(type) {
	case *kmsg.FindCoordinatorRequest:
		return s.mayBeKafkajs() && r.Version == kafkajsFindCoordinator && r.CoordinatorType == coordinatesTransactions
	case *kmsg.ProduceRequest:
		return s.mayBeKafkajs() && r.Version == kafkajsProduce && text(r.TransactionID) != ""
	}
	return false
}

// isKafkaGo matters because segmentio/kafka-go does not read from an idle connection. It notices a disconnection only when
// a request fails.
func (s software) isKafkaGo() bool { return s.kafkaGo }

// kafkaGoVersions are the request versions that tell kafka-go from aiokafka, which must be disconnected to ask for metadata.
// Both begin each connection with version 0 of ApiVersions.
var kafkaGoVersions = map[kmsg.Key][]int16{
	kmsg.Produce:   {8},
	kmsg.Fetch:     {10},
	kmsg.Metadata:  {6, kafkaGoTransportMetadata},
	kmsg.JoinGroup: {2},
	kmsg.SyncGroup: {0},
	kmsg.Heartbeat: {0},
}

// recognize learns from a request what kind of client the connection has.
func (c *connection) recognize(key kmsg.Key, version int16) {
	s := c.software()
	if !s.kafkaGo && s.negotiated && s.apiVersions == 0 && slices.Contains(kafkaGoVersions[key], version) {
		s.kafkaGo = true
		c.named.Store(new(s))
	}
	isMember := key == kmsg.Heartbeat || key == kmsg.SyncGroup // both libraries send the same version of the two
	if isMember && c.forwardedFor == nil && !s.isSarama() && s.movesAtHeartbeat(version) {
		c.awaitsHeartbeat.Store(true)
	}
}

// needsOneLeader recognizes the libraries that go wrong if the partitions of one request get different leaders.
//
// When one broker fails its part of a send, kafkajs partitions all the records anew and skips the brokers that have responded,
// which loses some records and duplicates others. @platformatic/kafka repeats a failed fetch as a whole, and ends its consumer
// unless one broker leads all its partitions. It names itself on its first connection only.
func (s software) needsOneLeader(metadataVersion int16) bool {
	return (s.mayBeKafkajs() && metadataVersion == kafkajsMetadata) ||
		s.name == "platformatic-kafka" || (!s.negotiated && metadataVersion == platformaticMetadata)
}

// takesFetchRedirect reports whether a consumer is known to go on after NOT_LEADER_OR_FOLLOWER from a broker that leaves.
func (s software) takesFetchRedirect(fetchVersion int16) bool {
	return s.isRelocatable() || s.isSarama() || s.isKafkaGo() || (!s.negotiated && fetchVersion == kafkajsFetch)
}

// movesAtHeartbeat recognizes the group members that rejoin without an error in the application if a heartbeat gets
// NOT_COORDINATOR, but not if their coordinator disappears. A Reader of kafka-go then drops the record that it cannot commit.
func (s software) movesAtHeartbeat(heartbeatVersion int16) bool {
	return s.isKafkaGo() || s.isSarama() || (s.mayBeKafkajs() && heartbeatVersion == kafkajsHeartbeat)
}

// restartsOnUnavailableCoordinator recognizes kafkajs. If a commit gets COORDINATOR_NOT_AVAILABLE, its consumer crashes and
// pauses for 15 s. After REBALANCE_IN_PROGRESS it rejoins at once.
func (s software) restartsOnUnavailableCoordinator(commitVersion int16) bool {
	return s.mayBeKafkajs() && commitVersion == kafkajsOffsetCommit
}

// isFranzGo matters because its producer asks for metadata at most every five seconds, however often it is rejected.
func (s software) isFranzGo() bool { return s.name == "kgo" }

// isLibrdkafka recognizes the library and its bindings.
func (s software) isLibrdkafka() bool {
	return strings.Contains(s.name+s.version, "rdkafka") || strings.HasPrefix(s.name, "confluent-kafka")
}
