// Package configdoc has the sentences with which DescribeConfigs explains each key. Consoles show them beside the values, so they say
// what a key does in cpnode, which is not always what it does in Apache Kafka.
package configdoc

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// Of returns the documentation of a key of a topic, a group or a broker, or "" if it has none.
func Of(resource kmsg.ConfigResourceType, name string) string {
	switch resource {
	case kmsg.ConfigResourceTypeTopic:
		return ofTopic(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return ofGroup(name)
	default:
		return ofBroker(name)
	}
}

func ofTopic(name string) string {
	if key := topicconfig.Find(name); key != nil && !key.Effective {
		return "It has no effect on records in object storage. It is validated and stored, so that tools find what they have set."
	}
	return cmp.Or(topicKeys[name], tableAndSchemaKeys[name])
}

func ofGroup(name string) string {
	if key := groupconfig.Find(name); key != nil {
		return key.Doc
	}
	return ""
}

func ofBroker(name string) string {
	for _, key := range topicconfig.All() {
		if key.BrokerKey == name {
			return "The default of a topic's " + key.Name + ". " + ofTopic(key.Name)
		}
	}
	if text := brokerKeys[name]; text != "" {
		return text
	}
	// The keys that remain are the defaults and bounds of what a group may set, such as group.share.min.session.timeout.ms.
	kind, rest, _ := strings.Cut(strings.TrimPrefix(name, "group."), ".")
	for prefix, role := range map[string]string{"": "default", "min.": "lowest value", "max.": "highest value"} {
		if suffix, has := strings.CutPrefix(rest, prefix); has && ofGroup(kind+"."+suffix) != "" {
			return "The " + role + " of a group's " + kind + "." + suffix + ". " + ofGroup(kind+"."+suffix)
		}
	}
	return ""
}
