package ops

import (
	"maps"
	"strconv"
)

// TopicDefaults are copied into the config of a topic when create-topics creates it, from TopicDefaultsLevel on.
// A value below 1 means no limit, and is not copied.
type TopicDefaults struct {
	RetentionMs, RetentionBytes int64
}

// Config has the defaults as topic configs; nil without any.
func (d TopicDefaults) Config() map[string]string {
	if d.RetentionMs < 1 && d.RetentionBytes < 1 {
		return nil
	}
	config := map[string]string{}
	for key, value := range map[string]int64{"retention.ms": d.RetentionMs, "retention.bytes": d.RetentionBytes} {
		if value > 0 {
			config[key] = strconv.FormatInt(value, 10)
		}
	}
	return config
}

// WithDefaults is the config of a new topic. One whose cleanup.policy lacks delete gets no retention: it would have no
// effect until somebody added delete, and then remove records by a limit that nobody chose for them.
func WithDefaults(config, defaults map[string]string) map[string]string {
	if _, set := config["cleanup.policy"]; len(defaults) == 0 || set && !HasCleanupPolicy(config, "delete") {
		return config
	}
	merged := maps.Clone(defaults)
	maps.Copy(merged, config)
	return merged
}
