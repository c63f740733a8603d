// Package groupconfig declares each config of a group once: the type of group that uses it, its default, its valid values and its
// documentation. keys.go is the table. The package does not depend on the control plane, so Kafka clients can use it.
package groupconfig

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/base/quantity"
	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// GroupType is Kafka's name for the protocol of a group.
type GroupType string

// The types of groups. No key applies to a classic group, whose members choose their own timeouts.
const (
	Classic  GroupType = "classic"
	Consumer GroupType = "consumer"
	Share    GroupType = "share"
	Streams  GroupType = "streams"
)

// Key is one row of the table. It must not be modified.
type Key struct {
	Name string
	// GroupType is the only type of group that uses the key.
	GroupType GroupType
	Kind      topicconfig.Kind
	// Default is the built-in default. A broker's own configuration can replace the default of a number: see Ranges.
	Default string
	// Range has the built-in default and bounds of a number.
	Range Range
	// Doc is the sentence that DescribeConfigs and the manual show.
	Doc string
	// Rule describes the valid values of a key that is not a number, for the manual.
	Rule string
	// BrokerBounds means that the broker settings BrokerKey("min.") and BrokerKey("max.") replace the bounds.
	BrokerBounds bool
	// DescribedOnlyIfSet means that, as in Kafka, DescribeConfigs omits the key for a group that does not set it.
	DescribedOnlyIfSet bool

	inertReason string // why the key has no effect on any group
	check       func(value string) error
}

// IsNumber reports whether the key has a Range.
func (k *Key) IsNumber() bool { return k.Kind == topicconfig.Int || k.Kind == topicconfig.Long }

// Text returns the key's value in a config, or its built-in default.
func (k *Key) Text(config map[string]string) string {
	if value, isSet := config[k.Name]; isSet {
		return value
	}
	return k.Default
}

// IsTrue reports whether a boolean key is true in a config, or by default.
func (k *Key) IsTrue(config map[string]string) bool { return k.Text(config) == "true" }

// BrokerKey returns the name of the broker setting for a number's default. With the infix "min." or "max.", the setting is a bound.
func (k *Key) BrokerKey(infix string) string {
	return "group." + strings.Replace(k.Name, ".", "."+infix, 1)
}

// NoEffect explains why the key has no effect on a group of a type, and is empty if the key has an effect. groupType is empty for a
// group that does not exist yet.
func (k *Key) NoEffect(groupType GroupType) string {
	if groupType != "" && groupType != k.GroupType {
		return fmt.Sprintf("it applies only to groups of the type %s, and this is a %s group", k.GroupType, groupType)
	}
	return k.inertReason
}

var byName = map[string]*Key{}

// Find returns the key of that name, or nil.
func Find(name string) *Key { return byName[name] }

// Names returns the names of all keys, in order.
func Names() []string { return slices.Sorted(maps.Keys(byName)) }

// All returns all keys, ordered by name.
func All() (keys []*Key) {
	for _, name := range Names() {
		keys = append(keys, byName[name])
	}
	return keys
}

// TypesOf returns the types of groups to which the keys of a config apply, in order.
func TypesOf(config map[string]string) (types []GroupType) {
	for name := range config {
		if key := Find(name); key != nil {
			types = append(types, key.GroupType)
		}
	}
	slices.Sort(types)
	return slices.Compact(types)
}

// Validate rejects unknown keys and malformed values. It does not check bounds, which depend on the brokers' configuration.
func Validate(set map[string]string, unset []string) error {
	for _, name := range append(slices.Sorted(maps.Keys(set)), unset...) {
		key := Find(name)
		if key == nil {
			hint := cmp.Or(spelling.Suggest(name, Names()), "; the keys are "+strings.Join(Names(), ", "))
			return fmt.Errorf("unknown key %.100q%s", name, hint)
		}
		if value, isSet := set[name]; isSet {
			if err := key.check(value); err != nil {
				return fmt.Errorf("%s: %.100q %w", name, value, err)
			}
		}
	}
	return nil
}

// Canonical removes what Kafka ignores in a value: the spaces around it, the form of a number and the case of a boolean.
func Canonical(name, value string) string {
	value = strings.TrimSpace(value)
	switch key := Find(name); {
	case key == nil:
	case key.Kind == topicconfig.Boolean:
		return strings.ToLower(value)
	case key.IsNumber():
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	}
	return value
}

// ParseConfig converts a group config as people write it to its stored form. Times may have units: share.record.lock.duration.ms=45s.
func ParseConfig(written map[string]string) map[string]string {
	config := map[string]string{}
	for name, value := range written {
		name = strings.TrimSpace(name)
		value = Canonical(name, value)
		if strings.HasSuffix(name, ".ms") {
			value = quantity.InUnitOf(name, value)
		}
		config[name] = value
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
