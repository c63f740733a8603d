// Package topicconfig declares each config of a topic once: its type, default, valid values and other properties. keys.go is the
// table. Code reads a config through its key, as in RetentionMs.Of(config), and never parses the text itself.
//
// The control plane reads configs when it applies log entries. So a change of a default or of a parser changes the replicated state,
// and needs a feature level.
package topicconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/spelling"
)

// Kind is the type of a value, by Kafka's name for it.
type Kind string

// The kinds of values.
const (
	Boolean Kind = "boolean"
	String  Kind = "string"
	Int     Kind = "int"
	Long    Kind = "long"
	Double  Kind = "double"
	List    Kind = "list"
)

// Key is one row of the table. It must not be modified.
type Key struct {
	Name    string
	Kind    Kind
	Default string
	// IsValid reports whether a topic may have the value. Rule describes the valid values, as in "must be true or false".
	IsValid func(value string) bool
	Rule    string
	// explain, unless it is nil, describes the mistake in an invalid value more precisely than Rule does.
	explain func(value string) string
	// Effective means that cpnode's brokers or workers act on the key. Without it, commands warn that the key has no effect.
	Effective bool
	// Fixed means that the value cannot change once the topic exists.
	Fixed bool
	// BrokerKey is Kafka's name for the broker setting that holds the default, if tools look for that.
	BrokerKey string
	// DefaultsByBroker means that each broker's own configuration replaces Default, in topicDefault of package broker.
	DefaultsByBroker bool
	// Obsolete means that Kafka no longer has the key. It is described only for a topic that sets it.
	Obsolete bool
}

// Migrates reports whether a migration copies the key. Those of tables are left out, since a table's files stay with its cluster, and
// the copy can get one after its migration.
func (k *Key) Migrates() bool { return k.Effective && !strings.HasPrefix(k.Name, "table.") }

// Mistake describes what is wrong with an invalid value.
func (k *Key) Mistake(value string) string {
	if k.explain != nil {
		return k.explain(value)
	}
	return k.Rule
}

// Text returns the key's value in a config, or its default.
func (k *Key) Text(config map[string]string) string {
	if value, set := config[k.Name]; set {
		return value
	}
	return k.Default
}

// Typed is a key with the parser of its values.
type Typed[T any] struct {
	*Key
	parse        func(string) (T, error)
	defaultValue T
}

// Lookup returns the key's value, and whether the config sets it. A value that cannot be parsed counts as not set. The control plane
// stores none, but a config may also come from a user or from another cluster.
func (k Typed[T]) Lookup(config map[string]string) (value T, set bool) {
	text, set := config[k.Name]
	if !set {
		return k.defaultValue, false
	}
	value, err := k.parse(text)
	if err != nil {
		return k.defaultValue, false
	}
	return value, true
}

// Of returns the key's value in a config, or its default.
func (k Typed[T]) Of(config map[string]string) T {
	value, _ := k.Lookup(config)
	return value
}

// HasCleanupPolicy reports whether a config's cleanup.policy includes PolicyDelete or PolicyCompact.
func HasCleanupPolicy(config map[string]string, policy string) bool {
	return slices.Contains(CleanupPolicy.Of(config), policy)
}

var byName = map[string]*Key{}

// Find returns the key of that name, or nil.
func Find(name string) *Key { return byName[name] }

// Names returns the names of all keys, in order.
func Names() []string { return slices.Sorted(maps.Keys(byName)) }

// Suggest is " (did you mean x?)" with the key that an unknown name is nearest to, or empty if none is near.
func Suggest(name string) string { return spelling.Suggest(name, Names()) }

// All returns all keys, ordered by name.
func All() []*Key {
	var keys []*Key
	for _, name := range Names() {
		keys = append(keys, byName[name])
	}
	return keys
}
