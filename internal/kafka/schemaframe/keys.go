package schemaframe

import (
	"slices"
	"strings"
)

// LooksLikeLong reports whether a key could have been written by Kafka's LongSerializer, and begins like a key with a schema id.
func LooksLikeLong(key []byte) bool {
	const longBytes = 8
	return len(key) == longBytes && key[0] == 0
}

// AreOfOtherTopics reports whether a schema has subjects, and none of them can belong to the keys of this topic. record is the name of the
// schema's record or message, or "" if that is unknown. A subject that is named only after its record may belong to any topic.
func AreOfOtherTopics(subjects []string, topic, record string) bool {
	mayBeOwn := func(subject string) bool {
		owner, isNamed := topicOf(subject, record)
		return !isNamed || (owner == topic && !strings.HasSuffix(subject, "-value"))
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
