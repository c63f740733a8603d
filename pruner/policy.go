package pruner

import "github.com/cpnode/cpnode/internal/topicconfig"

// policy is how long a topic keeps its batches; negative values are no limit.
type policy struct{ bytes, ms int64 }

// off says whether a policy never removes anything.
func (p policy) off() bool { return p.bytes < 0 && p.ms < 0 }

// Expires says whether a topic with this config has batches that the RetentionEnforcer
// removes.
func Expires(config map[string]string) bool { return !policyOf(config).off() }

// policyOf reads a topic's config. Without cleanup.policy it is delete, as in Kafka.
// A limit that is missing is none: the default is the brokers' to know, and what they
// do not say deletes nothing.
func policyOf(config map[string]string) policy {
	if !topicconfig.HasCleanupPolicy(config, topicconfig.PolicyDelete) {
		return policy{-1, -1}
	}
	return policy{bytes: topicconfig.RetentionBytes.Of(config), ms: topicconfig.RetentionMs.Of(config)}
}
