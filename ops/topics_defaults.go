package ops

import (
	"maps"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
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
	if d.RetentionMs > 0 {
		config[topicconfig.RetentionMs.Name] = strconv.FormatInt(d.RetentionMs, 10)
	}
	if d.RetentionBytes > 0 {
		config[topicconfig.RetentionBytes.Name] = strconv.FormatInt(d.RetentionBytes, 10)
	}
	return config
}

// WithDefaults is the config of a new topic. One whose cleanup.policy lacks delete gets no retention: it would have no
// effect until somebody added delete, and then remove records by a limit that nobody chose for them.
func WithDefaults(config, defaults map[string]string) map[string]string {
	if !takesDefaults(config, defaults) {
		return config
	}
	merged := maps.Clone(defaults)
	maps.Copy(merged, config)
	return merged
}

func takesDefaults(config, defaults map[string]string) bool {
	return len(defaults) > 0 && HasCleanupPolicy(config, topicconfig.PolicyDelete)
}

// InheritedKeys are the keys that WithDefaults adds to a config, in order.
func InheritedKeys(config, defaults map[string]string) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		if _, own := config[key]; !own && takesDefaults(config, defaults) {
			keys = append(keys, key)
		}
	}
	return keys
}

// inherit notes in t which keys a change leaves at their defaults, and returns the keys to set and to unset for that.
//
// A key that is unset goes back to the default that the topic was created with, or to the present one if that keeps
// more. So neither an upgrade nor a changed default shortens the retention of a topic.
func inherit(t *store.Topic, change *CreateTopic, present map[string]string) (set map[string]string, unset []string) {
	defaults := map[string]string{}
	var inherited []string
	set = map[string]string{}
	unset = slices.Clone(change.Unset)
	maps.Copy(set, change.Config)
	for _, key := range slices.Sorted(maps.Keys(t.Defaults)) {
		_, sets := set[key]
		inherits := !sets && slices.Contains(t.Inherited, key)
		value := t.Defaults[key]
		if !inherits && slices.Contains(unset, key) {
			if present[key] == "" { // no limit
				continue
			}
			value = largerLimit(value, present[key])
			inherits = true
		}
		if defaults[key] = value; inherits {
			inherited = append(inherited, key)
			set[key] = value
			unset = slices.DeleteFunc(unset, func(k string) bool { return k == key })
		}
	}
	t.Defaults = defaults
	t.Inherited = inherited
	return set, unset
}

// largerLimit takes values of TopicDefaults.Config, which are positive integers.
func largerLimit(a, b string) string {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	return strconv.FormatInt(max(x, y), 10)
}
