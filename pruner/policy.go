package pruner

import "github.com/cpnode/cpnode/internal/kafka/topicconfig"

// policy is a topic's retention.bytes and retention.ms. A negative value means no limit.
type policy struct{ bytes, ms int64 }

// isUnlimited reports whether the policy never removes a batch.
func (p policy) isUnlimited() bool { return p.bytes < 0 && p.ms < 0 }

// Expires reports whether the RetentionEnforcer removes batches from a topic with this config.
func Expires(config map[string]string) bool { return !parsePolicy(config).isUnlimited() }

// parsePolicy returns the retention policy in a topic's config. cleanup.policy defaults to delete, as in Kafka. A
// missing limit means no limit: only the brokers know their defaults, and guessing one could delete records.
func parsePolicy(config map[string]string) policy {
	if !topicconfig.HasCleanupPolicy(config, topicconfig.PolicyDelete) {
		return policy{-1, -1}
	}
	return policy{bytes: topicconfig.RetentionBytes.Of(config), ms: topicconfig.RetentionMs.Of(config)}
}
