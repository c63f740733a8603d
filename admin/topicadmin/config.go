package topicadmin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// ParseConfig is a topic's configuration as people write it, with units too: retention.ms=7d.
func ParseConfig(written map[string]string) map[string]string {
	clean := ops.CleanTopicConfig(written)
	for key, value := range clean {
		clean[key] = quantity.InUnitOf(key, value)
	}
	return clean
}

// AlteredConfig is what keys are to be: a key that is unset is given its default.
func AlteredConfig(set map[string]string, unset []string) (map[string]string, error) {
	config, known := ParseConfig(set), ops.TopicConfigKeys()
	if config == nil {
		config = map[string]string{}
	}
	for _, name := range unset {
		key, ok := known[name]
		if !ok {
			return nil, fmt.Errorf("--unset: %s is not a config key%s", name, spelling.Suggest(name, slices.Collect(maps.Keys(known))))
		}
		if _, both := set[name]; both {
			return nil, fmt.Errorf("--config, --unset: %s is in both", name)
		}
		config[name] = key.Default
	}
	return config, nil
}

// RestoreDefaults gives the unset keys of an AlteredConfig the defaults that the topic was created with. The topic gets a
// longer retention than that if the nodes' default has grown since.
func RestoreDefaults(t *ops.TopicInfo, config map[string]string, unset []string) {
	for _, key := range unset {
		if value, inherits := t.Defaults[key]; inherits {
			config[key] = value
		}
	}
}

// Setting is a key's value, or its default.
func Setting(config map[string]string, name string) string {
	if key := topicconfig.Find(name); key != nil {
		return key.Text(config)
	}
	return config[name]
}

// CheckSchemasTopic rejects a change that would make the schema registry read-only, and let retention delete its schemas.
func CheckSchemasTopic(have *ops.TopicInfo, change ops.CreateTopic) error {
	_, setsPolicy := change.Config[topicconfig.CleanupPolicy.Name]
	addsRetention := setsPolicy && ops.HasCleanupPolicy(change.Config, "delete") && !ops.HasCleanupPolicy(have.Config, "delete")
	if have.TopicName == topicname.Schemas && addsRetention {
		return fmt.Errorf("cleanup.policy: must stay compact: %s holds the schemas of the registry, and retention would delete them",
			topicname.Schemas)
	}
	return nil
}

// inert says why a config of a diskless topic has no effect; empty if it has one, or asks for what happens anyway.
func inert(key, value string) string {
	declared := topicconfig.Find(key)
	switch {
	case declared != nil && declared.Effective, key == "diskless.enable" && value == "true":
		return ""
	case key == "diskless.enable":
		return "every topic of cpnode's brokers is diskless"
	case key == "min.insync.replicas", key == "unclean.leader.election.enable", strings.HasSuffix(key, ".throttled.replicas"):
		return "partitions have no replicas; the object store keeps their records"
	case key == "message.timestamp.difference.max.ms":
		return "use message.timestamp.before.max.ms and message.timestamp.after.max.ms"
	case strings.HasPrefix(key, "remote."), strings.HasPrefix(key, "local."):
		return "cpnode's brokers keep all records in the object store"
	}
	return "it is stored only so that Kafka's tools find it"
}

// InertKeys are the keys of a config that have no effect on a diskless topic, sorted.
func InertKeys(config map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(config)), func(key string) bool { return inert(key, config[key]) == "" })
}

// InertWarnings name the keys of a config, other than the unset ones, that have no effect.
func InertWarnings(config map[string]string, unset ...string) (warnings []string) {
	for _, key := range InertKeys(config) {
		if !slices.Contains(unset, key) {
			warnings = append(warnings, fmt.Sprintf("%s=%s has no effect: %s", key, config[key], inert(key, config[key])))
		}
	}
	return warnings
}
