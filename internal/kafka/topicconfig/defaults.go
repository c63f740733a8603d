package topicconfig

import (
	"maps"
	"slices"
	"strings"
)

// DefaultableKeys are the keys besides the retention limits for which the nodes can have a default. Each has a BrokerKey.
var DefaultableKeys = []*Key{
	CleanupPolicy.Key, DeleteRetentionMs.Key, MinCleanableDirtyRatio.Key, MinCompactionLagMs.Key, MaxCompactionLagMs.Key,
	TimestampType.Key, TimestampBeforeMaxMs.Key, MaxDecompressedBytes.Key,
	CompressionType.Key, CompressionLevels["gzip"].Key, CompressionLevels["lz4"].Key, CompressionLevels["zstd"].Key,
}

// ParseDefaults parses a list such as "compression.type=zstd;delete.retention.ms=1000". It returns only the valid values of
// DefaultableKeys that differ from their built-in defaults, and never returns nil.
func ParseDefaults(text string) map[string]string {
	defaults := map[string]string{}
	for item := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(item, "=")
		if key := Find(name); slices.Contains(DefaultableKeys, key) && key.IsValid(value) && value != key.Default {
			defaults[name] = value
		}
	}
	return defaults
}

// FormatDefaults is the inverse of ParseDefaults.
func FormatDefaults(defaults map[string]string) string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		items = append(items, name+"="+defaults[name])
	}
	return strings.Join(items, ";")
}

// IsRetentionLimit reports whether a key is retention.ms or retention.bytes.
func IsRetentionLimit(name string) bool {
	return name == RetentionMs.Name || name == RetentionBytes.Name
}

// ApplicableDefaults returns a copy of the defaults that apply to a new topic with this config. The retention limits apply only if the
// topic's cleanup.policy, which may itself be a default, includes delete.
func ApplicableDefaults(config, defaults map[string]string) map[string]string {
	policySource := defaults
	if _, hasOwnPolicy := config[CleanupPolicy.Name]; hasOwnPolicy {
		policySource = config
	}
	applicable := maps.Clone(defaults)
	if !HasCleanupPolicy(policySource, PolicyDelete) {
		delete(applicable, RetentionMs.Name)
		delete(applicable, RetentionBytes.Name)
	}
	return applicable
}
