package schemaframe

import (
	"slices"
	"strings"
)

// LooksLikeLong reports whether a key or a value could have been written by Kafka's LongSerializer, and begins like a schema id.
func LooksLikeLong(data []byte) bool {
	const longBytes = 8
	return len(data) == longBytes && data[0] == 0
}

// Part is the key or the value of a record.
type Part uint8

// The parts of a record.
const (
	Key Part = iota
	Value
)

var suffixes = [...]string{Key: "-key", Value: "-value"}

// NamesPart reports whether a subject has the form of TopicNameStrategy.
func NamesPart(subject string) bool {
	return strings.HasSuffix(subject, suffixes[Key]) || strings.HasSuffix(subject, suffixes[Value])
}

// AreOfOtherTopics reports whether a schema has subjects, and none of them can belong to this part of a topic's records. record is the name
// of the schema's record or message, or "" if that is unknown. A subject that is named only after its record may belong to any topic.
func (p Part) AreOfOtherTopics(subjects []string, topic, record string) bool {
	otherPart := suffixes[Value-p]
	mayBeOwn := func(subject string) bool {
		owner, isNamed := topicOf(subject, record)
		return !isNamed || (owner == topic && !strings.HasSuffix(subject, otherPart))
	}
	return len(subjects) > 0 && !slices.ContainsFunc(subjects, mayBeOwn)
}

// topicOf returns the topic of a subject of TopicNameStrategy or TopicRecordNameStrategy.
func topicOf(subject, record string) (topic string, isNamed bool) {
	if withoutPrefix, hasContext := strings.CutPrefix(subject, ":."); hasContext {
		_, subject, _ = strings.Cut(withoutPrefix, ":")
	}
	if record == "" { // the name of a record has no hyphen
		record = subject[strings.LastIndex(subject, "-")+1:]
	}
	for _, suffix := range []string{"key", "value", record} {
		if topic, isNamed = strings.CutSuffix(subject, "-"+suffix); isNamed {
			return topic, true
		}
	}
	return "", false
}
