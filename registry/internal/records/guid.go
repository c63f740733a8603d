package records

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/json/v2"
	"maps"
	"slices"
	"uuid"
)

// DeriveGUID returns the identifier that Confluent's registry gives a schema: a hash of its content. That registry does not
// store it, and records may name their schema by it.
func (s *Schema) DeriveGUID() string {
	sum, err := base64.StdEncoding.DecodeString(s.MD5)
	if err != nil || len(sum) != md5.Size {
		sum = s.hash()
	}
	return uuid.UUID(sum).String()
}

// present stands for an optional part that is there, and for true.
const present = 1

func (s *Schema) hash() []byte {
	c := content(s.Text)
	for _, r := range s.References {
		c = binary.BigEndian.AppendUint32(c.with(r.Name, r.Subject), uint32(r.Version))
	}
	if m := (*Metadata)(nil); len(s.Metadata) > 0 && json.Unmarshal(s.Metadata, &m) == nil && m != nil {
		c = m.appendTo(append(c, present))
	}
	if r := (*ruleSet)(nil); len(s.RuleSet) > 0 && json.Unmarshal(s.RuleSet, &r) == nil && r != nil {
		c = r.appendTo(append(c, present))
	}
	sum := md5.Sum(c)
	return sum[:]
}

// content is the input of the hash. Its parts have no separators.
type content []byte

func (c content) with(texts ...string) content {
	for _, text := range texts {
		c = append(c, text...)
	}
	return c
}

func (c content) withSet(set []string) content {
	return c.with(sortedSet(set)...)
}

func (c content) withMap(m map[string]string) content {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		c = c.with(key, m[key])
	}
	return c
}

func (m *Metadata) appendTo(c content) content {
	for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
		c = c.with(path).withSet(m.Tags[path])
	}
	return c.withMap(m.Properties).withSet(m.Sensitive)
}

type ruleSet struct {
	Migration []rule `json:"migrationRules"`
	Domain    []rule `json:"domainRules"`
	Encoding  []rule `json:"encodingRules"`
	EnableAt  string `json:"enableAt"`
}

type rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc"`
	Kind      string            `json:"kind"`
	Mode      string            `json:"mode"`
	Type      string            `json:"type"`
	Tags      []string          `json:"tags"`
	Params    map[string]string `json:"params"`
	Expr      string            `json:"expr"`
	OnSuccess string            `json:"onSuccess"`
	OnFailure string            `json:"onFailure"`
	Disabled  bool              `json:"disabled"`
}

func (s *ruleSet) appendTo(c content) content {
	for _, r := range slices.Concat(s.Migration, s.Domain, s.Encoding) {
		c = c.with(r.Name, r.Doc, cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD"), r.Type)
		c = c.withSet(r.Tags).withMap(r.Params).with(r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			c = append(c, present)
		}
	}
	return c.with(s.EnableAt)
}
