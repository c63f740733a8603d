package records

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type key struct {
	Kind    Kind    `json:"keytype"`
	Subject *string `json:"subject"`
	Version int32   `json:"version,omitzero"`
	Magic   int     `json:"magic"`
}

type modeValue struct {
	Mode Mode `json:"mode"`
}

type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// canonicalHeader marks Schema.Canonical.
const canonicalHeader = "cpnode.canonical.1"

// ownerHeader has Record.Owner.
const ownerHeader = "cpnode.owner"

// Encode returns the key, the headers, and the value unless the record is a tombstone.
func (r *Record) Encode() (encoded kmsg.Record, err error) {
	if r.Schema != nil && r.Schema.Canonical {
		encoded.Headers = []kmsg.Header{{Key: canonicalHeader, Value: []byte{}}}
	}
	if r.Owner != "" {
		encoded.Headers = append(encoded.Headers, kmsg.Header{Key: ownerHeader, Value: []byte(r.Owner)})
	}
	encoded.Key = r.LegacyKey
	if encoded.Key == nil {
		encoded.Key, err = r.encodeKey()
	}
	if v := r.value(); v != nil && err == nil {
		encoded.Value, err = json.Marshal(v)
	}
	return encoded, err
}

func (r *Record) encodeKey() ([]byte, error) {
	k := key{Kind: r.Kind}
	if r.Subject != Global {
		k.Subject = new(r.Subject)
	}
	if r.Kind == KindSchema {
		k.Version, k.Magic = r.Version, 1
	}
	return json.Marshal(&k)
}

func (r *Record) value() any {
	switch {
	case r.Schema != nil:
		return r.Schema
	case r.Config != nil:
		return r.Config
	case r.Mode != "":
		return modeValue{r.Mode}
	case r.Marker != nil:
		return r.Marker
	case r.Kind == KindDeleteSubject:
		return deleteSubjectValue{r.Subject, r.Version}
	}
	return nil
}

// Decode reads a record. It ignores unknown fields, and does not parse the text of a schema. With an error, it returns as
// much as it has read.
func Decode(encoded *kgo.Record) (Record, error) {
	var k key
	if err := json.Unmarshal(encoded.Key, &k); err != nil {
		return Record{}, fmt.Errorf("key: %w", err)
	}
	r := Record{Kind: k.Kind, Version: k.Version}
	if k.Subject != nil {
		r.Subject = *k.Subject
	}
	if own, _ := r.encodeKey(); !bytes.Equal(own, encoded.Key) { // what was decoded can be encoded
		r.LegacyKey = bytes.Clone(encoded.Key)
	}
	switch {
	case !slices.Contains([]Kind{KindSchema, KindConfig, KindMode, KindDeleteSubject, KindClearSubject, KindNoop}, r.Kind):
		return r, fmt.Errorf("key: unknown keytype %.40q", r.Kind)
	case r.Kind != KindNoop && InContext(r.Subject) && (r.Kind != KindConfig || r.Subject != AllContexts):
		_ = r.decodeValue(encoded.Value) // only for the id of a schema, if it has one
		return r, errors.New("key: the subject is in a context, which has its own ids")
	case len(encoded.Value) == 0 && (r.Kind == KindDeleteSubject || r.Kind == KindClearSubject):
		return Record{Kind: KindNoop}, nil
	case len(encoded.Value) == 0:
		return r, nil
	}
	if err := r.decodeValue(encoded.Value); err != nil {
		return r, fmt.Errorf("value: %w", err)
	}
	for _, h := range encoded.Headers {
		if h.Key == ownerHeader {
			r.Owner = string(h.Value)
		}
	}
	if r.Schema != nil {
		r.Schema.Canonical = slices.ContainsFunc(encoded.Headers, func(h kgo.RecordHeader) bool { return h.Key == canonicalHeader })
	}
	return r, nil
}

// InContext reports whether a subject has the prefix of a schema context, ":.name:".
func InContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

// WithoutContext returns the name that a subject has within its context.
func WithoutContext(subject string) string {
	_, name, _ := strings.Cut(strings.TrimPrefix(subject, ":"), ":")
	return name
}

func (r *Record) decodeValue(value []byte) (err error) {
	switch r.Kind {
	case KindSchema:
		r.Schema = new(Schema)
		return cmp.Or(json.Unmarshal(value, r.Schema), r.checkSchema())
	case KindConfig:
		r.Config = new(Config)
		return cmp.Or(json.Unmarshal(value, r.Config), r.checkConfig())
	case KindMode:
		var v modeValue
		err = json.Unmarshal(value, &v)
		r.Mode = v.Mode
		if err == nil && !slices.Contains(Modes, r.Mode) {
			err = fmt.Errorf("unknown mode %.40q", r.Mode)
		}
	case KindDeleteSubject:
		var v deleteSubjectValue
		err = json.Unmarshal(value, &v)
		r.Version = v.Version
	case KindNoop:
		if r.Subject == markerSubject {
			r.Marker = new(Marker)
			err = json.Unmarshal(value, r.Marker)
		}
	}
	return err
}

func (r *Record) checkConfig() error {
	if level := r.Config.Level; level != "" && !slices.Contains(Levels, level) {
		return fmt.Errorf("unknown compatibilityLevel %.40q", level)
	}
	return nil
}

// checkSchema also gives equal schemas equal fields.
func (r *Record) checkSchema() error {
	s := r.Schema
	if s.GUID == "" {
		s.GUID = s.DeriveGUID()
	}
	if s.Type == "AVRO" {
		s.Type = ""
	}
	s.Metadata = OrNil(s.Metadata)
	s.RuleSet = OrNil(s.RuleSet)
	switch {
	case s.Subject != r.Subject || s.Version != r.Version:
		return errors.New("its subject or version does not match the key")
	case s.Subject == "" || s.Version < 1 || s.ID < 0 || s.Text == "":
		return errors.New("it is missing a subject, a version, an id or a schema")
	case s.Type != "" && s.Type != "PROTOBUF" && s.Type != "JSON":
		return fmt.Errorf("unknown schemaType %.40q", s.Type)
	}
	return nil
}

// IsEmpty reports whether a JSON value is absent, null or empty, or an object of only such values. Clients send these for
// features that they do not use.
func IsEmpty(value []byte) bool {
	if len(value) == 0 {
		return true
	}
	var v any
	return json.Unmarshal(value, &v) == nil && isEmpty(v)
}

// OrNil returns nil in place of a value that IsEmpty.
func OrNil(value []byte) []byte {
	if IsEmpty(value) {
		return nil
	}
	return value
}

func isEmpty(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		for _, member := range v {
			if !isEmpty(member) {
				return false
			}
		}
		return true
	case []any:
		return len(v) == 0
	}
	return value == nil || value == ""
}
