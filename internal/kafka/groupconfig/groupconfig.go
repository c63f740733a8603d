// Package groupconfig parses and explains the configs of groups. It does not depend on the control plane, so Kafka clients can use it.
package groupconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// Kafka's names of the keys that clients treat specially.
const (
	DeadLetterTopic       = "errors.deadletterqueue.topic.name"
	StreamsSessionTimeout = "streams.session.timeout.ms"
)

// UndescribedDefaults has the defaults of the keys that a broker, as in Kafka, describes only for a group that sets them.
var UndescribedDefaults = map[string]string{
	"streams.acceptable.recovery.lag": "10000", "streams.task.offset.interval.ms": "60000", "streams.num.warmup.replicas": "2",
}

// ParseConfig converts a group config as people write it to its stored form. Times may have units: share.record.lock.duration.ms=45s.
func ParseConfig(written map[string]string) map[string]string {
	config := map[string]string{}
	for key, value := range written {
		key = strings.TrimSpace(key)
		value = strings.TrimSpace(value)
		switch {
		case strings.HasSuffix(key, ".ms"):
			value = quantity.InUnitOf(key, value)
		case strings.HasSuffix(key, ".enable"):
			value = strings.ToLower(value)
		}
		config[key] = value
	}
	return config
}

// Pairs returns the keys of a config as key=value, sorted.
func Pairs(config map[string]string) (pairs []string) {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		pairs = append(pairs, key+"="+config[key])
	}
	return pairs
}

// DeadLetterTopicProblem explains why a topic accepts no dead-letter records, with the remedy. It is empty if the topic accepts them.
func DeadLetterTopicProblem(topic string, exists bool, config map[string]string) string {
	enable := topicconfig.DeadLetterEnable
	switch {
	case !exists:
		return fmt.Sprintf("the dead-letter topic %s does not exist; run `cpnode topic create %[1]s --config %s=true`", topic, enable.Name)
	case !enable.Of(config):
		return fmt.Sprintf("topic %s does not accept dead-letter records; run `cpnode topic alter %[1]s --config %s=true`",
			topic, enable.Name)
	}
	return ""
}

// WaitWarning turns a DeadLetterTopicProblem into the warning that precedes a change of a group's config.
func WaitWarning(problem string) string { return "failed records will wait, because " + problem }

// DeadLetterLoss describes the effect of removing a group's dead-letter topic.
func DeadLetterLoss(group string) string {
	return fmt.Sprintf("Without a dead-letter topic, group %s drops failed records, including those that are waiting for that topic now.",
		group)
}
