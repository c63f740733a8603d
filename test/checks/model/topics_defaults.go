package model

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// inheritance is what a topic has from its source. It is never changed in place.
type inheritance struct {
	Defaults  map[string]string `json:"defaults,omitempty"`
	Inherited []string          `json:"inherited,omitempty"`
}

func (a inheritance) equal(b inheritance) bool {
	return maps.Equal(a.Defaults, b.Defaults) && slices.Equal(a.Inherited, b.Inherited)
}

func (r createTopic) hasLegalDefaults() bool {
	for key, value := range r.SourceDefaults {
		if r.Source == "" || !legalConfig(key, value) || strings.HasPrefix(key, "table.") {
			return false
		}
	}
	return true
}

// configAfter returns the config that the request gives its topic: the topic's own keys, laid over the defaults. A request for a
// copy replaces the defaults, and any other keeps them.
func (m *Model) configAfter(r createTopic) (map[string]string, inheritance) {
	t := cmp.Or(m.topics[r.TopicID], &topic{})
	config := map[string]string{}
	maps.Copy(config, t.config)
	for _, key := range slices.Concat(t.source.Inherited, r.Unset) {
		delete(config, key)
	}
	maps.Copy(config, r.Config)
	source := inheritance{Defaults: t.source.Defaults}
	if r.Source != "" {
		source.Defaults = r.SourceDefaults
	}
	for _, key := range slices.Sorted(maps.Keys(source.Defaults)) {
		if _, own := config[key]; !own {
			config[key] = source.Defaults[key]
			source.Inherited = append(source.Inherited, key)
		}
	}
	return config, source
}
