package records

import (
	"bytes"
	"encoding/json/v2"
	"maps"
	"slices"
)

// Metadata is what a version says about its schema. It is part of the schema's identity.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"` // by the path of a field
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"` // names of properties
}

// ParseMetadata returns the zero value for an absent one. With an error, it returns as much as it has read.
func ParseMetadata(value []byte) (m Metadata, err error) {
	if len(value) > 0 {
		err = json.Unmarshal(value, &m)
	}
	return m, err
}

// MergeMetadata returns the union of stored values. The later ones take precedence.
func MergeMetadata(values ...[]byte) Metadata {
	merged := Metadata{Tags: map[string][]string{}, Properties: map[string]string{}}
	for _, value := range values {
		m, _ := ParseMetadata(value) // what another registry has stored counts as far as it is understood
		for path, tags := range m.Tags {
			merged.Tags[path] = sortedSet(tags)
		}
		maps.Copy(merged.Properties, m.Properties)
		merged.Sensitive = sortedSet(append(merged.Sensitive, m.Sensitive...))
	}
	return merged
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// Encode returns equal bytes for equal results of MergeMetadata, and nil for empty ones.
func (m Metadata) Encode() []byte {
	if len(m.Tags)+len(m.Properties)+len(m.Sensitive) == 0 {
		return nil
	}
	encoded, _ := json.Marshal(m, json.Deterministic(true)) // its strings were decoded from JSON
	return encoded
}

// SameMetadata compares two stored values.
func SameMetadata(a, b []byte) bool {
	return bytes.Equal(a, b) || bytes.Equal(MergeMetadata(a).Encode(), MergeMetadata(b).Encode())
}

// SameRules compares two stored rule sets. Clients spell out the defaults of rules when they send them back.
func SameRules(a, b []byte) bool {
	return bytes.Equal((&Schema{RuleSet: a}).hash(), (&Schema{RuleSet: b}).hash())
}
