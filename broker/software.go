package broker

import (
	"slices"
	"strings"
)

// software is a client's library, as it names itself in ApiVersions (KIP-511). Libraries differ in what moves them to
// another broker without harm. The name is empty on a connection whose client has not sent one.
type software struct{ name, version string }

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
	return s.isRelocatable() || s.name == "sarama" && produceVersion >= saramaKeepsOrder
}

// kafkajsProduce is the version of Produce that kafkajs sends.
const kafkajsProduce = 7

// mayRepartition recognizes kafkajs. When one broker fails its part of a send, it partitions all the records anew and
// skips the brokers that have responded, which loses some records and duplicates others. Only a refused connection makes
// it ask for metadata before it has sent any part.
func (s software) mayRepartition(produceVersion int16) bool {
	return s.name == "" && produceVersion == kafkajsProduce
}

// fetchNamesTopicIDs is the first version of Fetch with topic IDs.
const fetchNamesTopicIDs = 13

// mayFailOnRedirect recognizes @platformatic/kafka, which names itself on one connection only. It repeats a rejected
// fetch as a whole, and gives up if its broker is no longer listed. It refreshes its metadata every five seconds.
func (s software) mayFailOnRedirect(fetchVersion int16) bool {
	return (s.name == "" || s.name == "platformatic-kafka") && fetchVersion >= fetchNamesTopicIDs
}

// isFranzGo matters because its producer asks for metadata at most every five seconds, however often it is rejected.
func (s software) isFranzGo() bool { return s.name == "kgo" }

// isLibrdkafka recognizes the library and its bindings.
func (s software) isLibrdkafka() bool {
	return strings.Contains(s.name+s.version, "rdkafka") || strings.HasPrefix(s.name, "confluent-kafka")
}
