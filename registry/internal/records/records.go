package records

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
)

// Kind is the keytype of a record.
type Kind string

// The kinds.
const (
	KindSchema        Kind = "SCHEMA"
	KindConfig        Kind = "CONFIG"
	KindMode          Kind = "MODE"
	KindDeleteSubject Kind = "DELETE_SUBJECT"
	KindClearSubject  Kind = "CLEAR_SUBJECT"
	KindNoop          Kind = "NOOP"
)

// Global stands for the subject in a setting of the whole registry.
const Global = ""

// AllContexts stands for the subject in another registry's configuration that applies where Global has none.
const AllContexts = ":.__GLOBAL:"

// Record is a decoded record. Of its values, only the one of its kind is set, and none in a tombstone.
type Record struct {
	Kind    Kind
	Subject string
	// Version is that of a schema, or the highest that a KindDeleteSubject deletes.
	Version int32
	// LegacyKey is the encoded key if it is not spelled as Encode would: registries and their releases differ in the order
	// of its fields, in magic, in escapes, and in whether a null subject is omitted.
	LegacyKey []byte
	// Owner is the principal whose limit the value counts against; empty for none. A header tells it.
	Owner string

	Schema *Schema
	Config *Config
	Mode   Mode
	Marker *Marker
}

// Schema is a version of a subject.
type Schema struct {
	Subject    string      `json:"subject"`
	Version    int32       `json:"version"`
	ID         int32       `json:"id"`
	GUID       string      `json:"guid,omitempty"`
	MD5        string      `json:"md5,omitempty"`        // Confluent's, if it has encrypted some of the metadata
	Type       string      `json:"schemaType,omitempty"` // empty for Avro
	References []Reference `json:"references,omitempty"`
	// RuleSet comes only from other registries. It is kept and served, since clients act on it.
	Metadata jsontext.Value `json:"metadata,omitempty"`
	RuleSet  jsontext.Value `json:"ruleSet,omitempty"`
	Text     string         `json:"schema"`
	Deleted  bool           `json:"deleted"`
	// Canonical means that package format has printed Text, which keeps the order that its client chose. A header tells it.
	Canonical bool `json:"-"`
}

// Reference gives a version of another subject the name by which a schema imports it.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Config is the configuration of a subject, or the global one. Its zero fields are inherited.
type Config struct {
	Normalize *bool `json:"normalize,omitempty"`
	Level     Level `json:"compatibilityLevel,omitempty"`
	// Policy is Strict or Lenient.
	Policy string `json:"compatibilityPolicy,omitempty"`
	// ValidateNewSchemas, unless it is false, rejects a new version that only a lenient parser reads.
	ValidateNewSchemas *bool `json:"validateNewSchemas,omitempty"`
	// ValidateFields, if it is true, rejects a new version that has a field which its metadata reserves.
	ValidateFields *bool `json:"validateFields,omitempty"`
	// Alias is the subject that this one stands for. It is not inherited.
	Alias string `json:"alias,omitempty"`
	// Group is a property of the metadata. Only versions with the same value must be compatible.
	Group string `json:"compatibilityGroup,omitempty"`
	// The metadata of a new version is merged over DefaultMetadata, and OverrideMetadata over that.
	DefaultMetadata  jsontext.Value `json:"defaultMetadata,omitempty"`
	OverrideMetadata jsontext.Value `json:"overrideMetadata,omitempty"`
	// The rule sets come only from other registries.
	DefaultRuleSet  jsontext.Value `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet jsontext.Value `json:"overrideRuleSet,omitempty"`
}

// Over returns c with the fields of base in place of those that it lacks.
func (c Config) Over(base Config) Config {
	either := func(own, inherited jsontext.Value) jsontext.Value {
		if IsEmpty(own) && !IsEmpty(inherited) {
			return inherited
		}
		return OrNil(own)
	}
	return Config{
		Normalize:          cmp.Or(c.Normalize, base.Normalize),
		Level:              cmp.Or(c.Level, base.Level),
		Policy:             cmp.Or(c.Policy, base.Policy),
		ValidateNewSchemas: cmp.Or(c.ValidateNewSchemas, base.ValidateNewSchemas),
		ValidateFields:     cmp.Or(c.ValidateFields, base.ValidateFields),
		Alias:              c.Alias,
		Group:              cmp.Or(c.Group, base.Group),
		DefaultMetadata:    either(c.DefaultMetadata, base.DefaultMetadata),
		OverrideMetadata:   either(c.OverrideMetadata, base.OverrideMetadata),
		DefaultRuleSet:     either(c.DefaultRuleSet, base.DefaultRuleSet),
		OverrideRuleSet:    either(c.OverrideRuleSet, base.OverrideRuleSet),
	}
}

// The compatibility policies. They differ only for JSON Schema.
const (
	Strict  = "STRICT"
	Lenient = "LENIENT"
)

// Level is a compatibility level.
type Level string

// The levels.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

// Levels lists the valid levels.
var Levels = []Level{None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive}

// ChecksBackward reports whether a new schema must read the data of earlier ones.
func (l Level) ChecksBackward() bool {
	return slices.Contains([]Level{Backward, BackwardTransitive, Full, FullTransitive}, l)
}

// ChecksForward reports whether earlier schemas must read the data of a new one.
func (l Level) ChecksForward() bool {
	return slices.Contains([]Level{Forward, ForwardTransitive, Full, FullTransitive}, l)
}

// Transitive reports whether all earlier versions count, and not only the latest.
func (l Level) Transitive() bool {
	return l == BackwardTransitive || l == ForwardTransitive || l == FullTransitive
}

// Mode decides which changes a subject accepts.
type Mode string

// The modes. As the global mode, ReadOnlyOverride also applies to subjects that have their own.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	Import           Mode = "IMPORT"
)

// Modes lists the valid modes.
var Modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Marker ends every batch that cpnode writes. It is a NOOP to other registries. All markers have one key, so compaction keeps
// the latest.
type Marker struct {
	// Generation counts the batches.
	Generation int64 `json:"generation"`
	// Nonce tells the writer that this batch is its own.
	Nonce string `json:"nonce"`
	// MaxID is the highest schema id that may have been given.
	MaxID int32 `json:"maxId"`
	// LeaderEpoch and Claim are those of the latest restore that MaxID allows for.
	LeaderEpoch int32  `json:"leaderEpoch"`
	Claim       uint64 `json:"claim"`
}

// markerSubject is in the key of markers, to keep the NOOPs of other registries from replacing them.
const markerSubject = "__cpnode"

// IsTombstone reports whether the record removes what has its key.
func (r *Record) IsTombstone() bool { return r.value() == nil }

// entryBytes is about what the index needs for a value beside its texts.
const entryBytes = 512

// Size is about the memory that a broker needs for the record's value; 0 if it keeps none.
func (r *Record) Size() int64 {
	size := entryBytes + len(r.Subject)
	switch s, c := r.Schema, r.Config; {
	case s != nil:
		size += len(s.Text) + len(s.Metadata) + len(s.RuleSet)
		for _, reference := range s.References {
			size += entryBytes/4 + len(reference.Name) + len(reference.Subject)
		}
	case c != nil:
		size += len(c.Alias) + len(c.Group) + len(c.DefaultMetadata) + len(c.OverrideMetadata)
	case r.Mode == "":
		return 0
	}
	return int64(size)
}

// OfSchema returns the record that stores a version.
func OfSchema(s *Schema) Record {
	return Record{Kind: KindSchema, Subject: s.Subject, Version: s.Version, Schema: s}
}

// OfMarker returns the record that stores a marker.
func OfMarker(m *Marker) Record { return Record{Kind: KindNoop, Subject: markerSubject, Marker: m} }
