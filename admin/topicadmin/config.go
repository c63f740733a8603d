package topicadmin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ParseConfig is a topic's configuration as people write it, with units too: retention.ms=7d.
func ParseConfig(written map[string]string) map[string]string {
	clean := ops.CleanTopicConfig(written)
	for key, value := range clean {
		clean[key] = quantity.InUnitOf(key, value)
	}
	return clean
}

// ValidateConfig rejects unknown keys and malformed values in a parsed config, and keys that cannot be unset.
func ValidateConfig(set map[string]string, unset []string) error {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if rejection := ops.CheckTopicConfig(map[string]string{name: set[name]}); rejection != nil {
			path := fmt.Sprintf("config[%q]", name) // of the request, which the user has not written
			return review.Noticef(review.Invalid, "%.100s%s", name, strings.TrimPrefix(rejection.Message, path))
		}
	}
	for _, name := range unset {
		if topicconfig.Find(name) == nil {
			return review.Noticef(review.Invalid, "%.100s is not a config key%s", name, topicconfig.Suggest(name))
		}
		if _, isSet := set[name]; isSet {
			return review.Noticef(review.Invalid, "%s is both set and unset", name)
		}
	}
	return nil
}

// Setting is a key's value, or its default.
func Setting(config map[string]string, name string) string {
	if key := topicconfig.Find(name); key != nil {
		return key.Text(config)
	}
	return config[name]
}

// checkSchemasTopic rejects a change that would make the schema registry read-only, and let retention delete its schemas.
func checkSchemasTopic(have *ops.TopicInfo, changed map[string]string) error {
	_, setsPolicy := changed[topicconfig.CleanupPolicy.Name]
	addsRetention := setsPolicy && ops.HasCleanupPolicy(changed, "delete") && !ops.HasCleanupPolicy(have.Config, "delete")
	if have.TopicName == topicname.Schemas && addsRetention {
		return review.Noticef(review.HoldsSchemas,
			"cleanup.policy: must stay compact: %s holds the schemas of the registry, and retention would delete them", topicname.Schemas)
	}
	return nil
}

// NoEffect explains why a config of a diskless topic has no effect; empty if it has one, or requests what happens anyway.
func NoEffect(key, value string) string {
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
	return slices.DeleteFunc(slices.Sorted(maps.Keys(config)), func(key string) bool { return NoEffect(key, config[key]) == "" })
}

// MayBeMarked reports whether a topic has the policy compact without the mark for compaction, and cpnode may rewrite its records.
func MayBeMarked(t *ops.TopicInfo) bool {
	return t.CompactedSince == 0 && t.DeletedAt < 0 && ops.HasCleanupPolicy(t.Config, "compact") &&
		!topicconfig.RemoteStorageEnable.Of(t.Config) && t.Origin != store.OriginClassic.String()
}

// WhyNotCompacted completes "the topic is" for a topic with the policy compact. It is empty if the topic is compacted.
func WhyNotCompacted(t *ops.TopicInfo) string {
	switch {
	case MayBeMarked(t):
		return fmt.Sprintf("not marked for compaction, so it keeps every record; `cpnode topic compact %s` marks it", t.TopicName)
	case t.CompactedSince == 0 || topicconfig.RemoteStorageEnable.Of(t.Config):
		return "not compacted: it has remote.storage.enable, or partitions of other brokers"
	}
	return ""
}
