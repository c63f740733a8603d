package history

import (
	"fmt"
	"strings"
)

// GroupKafka is what clients of the Kafka port did. Client is one consumer or writer, and may have
// several operations under way. Logs holds the one partition concerned, as topic/number: these
// clients know topics by name, and use none twice. Node is the broker that was asked, where the
// client chose one.
const GroupKafka = "kafka"

// Operations of GroupKafka, with the types of their requests and answers.
const (
	KafkaProduce   = "produce"          // Produce, Produced
	KafkaPoll      = "poll"             // Poll, Polled
	KafkaOwn       = "own"              // Own; from being given a partition to having let it go
	KafkaCommit    = "commit-offset"    // CommittedOffset
	KafkaCommitted = "committed-offset" // GroupRef, CommittedOffset; of a member, when it begins at a partition
	KafkaBroken    = "broken-sequence"  // Producer, none: a broker misses records before one that was sent
	KafkaDelete    = "delete-records"   // DeleteBefore, LogStart
	KafkaStart     = "log-start"        // none, LogStart
	KafkaReadAll   = "read-all"         // none, Polled: from the log start to the end, when all is quiet
	KafkaDamage    = "damage"           // Damage, none: the harness has damaged stored records
	KafkaMistake   = "mistake"          // Mistake, none: ok if the broker accepted it

	// What a broker must not do. They have neither request nor answer; the message says what happened.
	KafkaStalled  = "session-stalled" // a fetch session is not given records that other fetches are
	KafkaGarbled  = "garbled-records" // a response holds a batch that is malformed, or has a wrong checksum
	KafkaUnmerged = "merging-stopped" // objects behind a damaged one are not merged
	KafkaHurt     = "bystander-hurt"  // a mistake makes valid requests fail

	// Of a whole topic, which is in the request; there is no partition.
	KafkaCreateTopic = "create-topic" // Topic
	KafkaAlterTopic  = "alter-topic"  // Topic: what changes
	KafkaDeleteTopic = "delete-topic" // Topic: its name
)

// KafkaLog is the name of a partition in a history.
func KafkaLog(topic string, partition int32) string { return fmt.Sprintf("%s/%d", topic, partition) }

// TopicOf is the topic of such a name.
func TopicOf(log string) string {
	topic, _, _ := strings.Cut(log, "/") // no topic's name has one
	return topic
}

// Produce is one record on its way. A writer numbers its records in the order in which it sends them.
type Produce struct {
	Writer     string `json:"writer"`
	Number     int64  `json:"number"`
	Idempotent bool   `json:"idempotent,omitempty"`
	// Requests is how many held the record, where the writer is not idempotent: each but the
	// last may have written it without an answer.
	Requests int `json:"requests,omitempty"`
}

// Producer names a writer.
type Producer struct {
	Writer string `json:"writer"`
}

// Client names a client of any kind.
type Client struct {
	Name string `json:"name"`
}

// Produced is where it lies.
type Produced struct {
	Offset int64 `json:"offset"`
}

// Poll asks for the records from an offset on: the end of what the same consumer was given
// before, or where it began.
type Poll struct {
	Group string `json:"group,omitempty"`
	From  int64  `json:"from"`
}

// Polled is records as the consumer was given them.
type Polled struct {
	LogStart int64         `json:"log_start,omitempty"` // of KafkaReadAll
	Records  []KafkaRecord `json:"records"`
}

// KafkaRecord is a record that was read.
type KafkaRecord struct {
	Offset int64  `json:"offset"`
	Writer string `json:"writer"`
	Number int64  `json:"number"`
}

// Own is a member of a group that has a partition.
type Own struct {
	Group     string `json:"group"`
	Member    string `json:"member"`
	SessionMs int64  `json:"session_ms"` // its session.timeout.ms
}

// GroupRef names a group.
type GroupRef struct {
	Group string `json:"group"`
}

// CommittedOffset is where a group goes on reading; -1: nowhere yet.
type CommittedOffset struct {
	Group  string `json:"group"`
	Offset int64  `json:"offset"`
}

// DeleteBefore asks that the records below an offset go.
type DeleteBefore struct {
	Offset int64 `json:"offset"`
}

// LogStart is where a partition begins.
type LogStart struct {
	Offset int64 `json:"offset"`
}

// Damage is a record batch that may be unreadable from now on: the offsets from From up to, but without, To.
type Damage struct {
	Object string `json:"object"`
	How    string `json:"how"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// Mistake is what a careless client sent.
type Mistake struct {
	What    string `json:"what"`
	Invalid bool   `json:"invalid,omitempty"` // brokers must refuse it
}

// Topic is a topic, or what is to change of it.
type Topic struct {
	Name        string `json:"name"`
	Partitions  int32  `json:"partitions,omitempty"`
	RetentionMs int64  `json:"retention_ms,omitempty"` // 0: records are kept
}
