package ops

import (
	"maps"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// TopicDefaults holds the configs that create-topics copies into the config of a new topic.
type TopicDefaults struct {
	// A retention below 1 means no limit, and is not copied.
	RetentionMs, RetentionBytes int64
	// Configs has the defaults for timestamps, compression and compaction, as in "compression.type=zstd;delete.retention.ms=1000".
	// Invalid items are ignored.
	Configs string `json:",omitzero"`
}

// Config returns the defaults as topic configs, or nil if there are none.
func (d TopicDefaults) Config() map[string]string { return d.configUnder(FeatureLevel) }

// configUnder returns the defaults that apply at a feature level, or nil if there are none.
func (d TopicDefaults) configUnder(level rules) map[string]string {
	config := map[string]string{}
	if level.hasConfigDefaults() {
		config = topicconfig.ParseDefaults(d.Configs)
	}
	if d.RetentionMs > 0 {
		config[topicconfig.RetentionMs.Name] = strconv.FormatInt(d.RetentionMs, 10)
	}
	if d.RetentionBytes > 0 {
		config[topicconfig.RetentionBytes.Name] = strconv.FormatInt(d.RetentionBytes, 10)
	}
	if len(config) == 0 || !level.hasRetentionDefaults() {
		return nil
	}
	return config
}

// WithDefaults returns the config of a new topic, with defaults for the keys that it does not set. A topic whose cleanup.policy
// lacks delete gets no default retention. That would have no effect until somebody added delete, and would then remove records by
// a limit that nobody had chosen for them.
func WithDefaults(config, defaults map[string]string) map[string]string {
	merged := topicconfig.ApplicableDefaults(config, defaults)
	if len(merged) == 0 {
		return config
	}
	maps.Copy(merged, config)
	return merged
}

// InheritedKeys returns the keys that WithDefaults adds to config, in sorted order.
func InheritedKeys(config, defaults map[string]string) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(topicconfig.ApplicableDefaults(config, defaults))) {
		if _, own := config[key]; !own {
			keys = append(keys, key)
		}
	}
	return keys
}

// updateInherited applies a config change to t.Defaults and t.Inherited, and returns the keys to set and to unset in t.Config.
// current holds the cluster's current defaults.
//
// A key that is unset returns to the default with which the topic was created. A retention limit returns to the current default
// instead if that retains more. So neither an upgrade nor a changed default ever shortens the retention of an existing topic. A
// migrated topic returns to the default of its source, as it would have done there.
func updateInherited(t *store.Topic, request *CreateTopic, current map[string]string) (set map[string]string, unset []string) {
	defaults := map[string]string{}
	var inherited []string
	set = map[string]string{}
	unset = slices.Clone(request.Unset)
	maps.Copy(set, request.Config)
	for _, key := range slices.Sorted(maps.Keys(t.Defaults)) {
		_, sets := set[key]
		inherits := !sets && slices.Contains(t.Inherited, key)
		value := t.Defaults[key]
		if t.Origin == store.OriginCopy || !topicconfig.IsRetentionLimit(key) {
			inherits = inherits || slices.Contains(unset, key)
		}
		if !inherits && slices.Contains(unset, key) {
			// The current default is no limit, which retains the most. The key stays unset and loses its stored default.
			if current[key] == "" {
				continue
			}
			value = largerLimit(value, current[key])
			inherits = true
		}
		defaults[key] = value
		if inherits {
			inherited = append(inherited, key)
			set[key] = value
			unset = slices.DeleteFunc(unset, func(k string) bool { return k == key })
		}
	}
	t.Defaults = defaults
	t.Inherited = inherited
	return set, unset
}

// largerLimit returns the larger of two values of TopicDefaults.Config, which are positive decimal integers.
func largerLimit(a, b string) string {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	return strconv.FormatInt(max(x, y), 10)
}
