// Package schemacheck validates the schema ids of produced records, for the topics that ask for it.
//
// The pass that validates a batch shows a Batch each key and value. That asks the registry's memory once for each schema, and notes the
// records that are in doubt. Only then does a Request wait for the registry. It does so on its own connection, and holds no decoder or
// lock meanwhile, so a producer with wrong ids delays nobody else.
package schemacheck

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

const (
	// maxDoubts bounds the look-ups and the report of one pass over a batch, however many of its records are invalid.
	maxDoubts = recordbatch.MaxOutside
	// maxAccepted bounds the frames that a batch remembers. A further one is looked up for each of its records.
	maxAccepted = 16
)

// Batch is the validation of one record batch.
type Batch struct {
	// Inspection is for recordbatch.Batch.ValidateWith.
	Inspection recordbatch.Inspection

	registry schemaid.Registry
	doubts   []doubt
}

// doubt is a key or a value that the registry's memory did not show to be valid.
type doubt struct {
	record int32
	rule   schemaid.Rule
	frame  []byte // nil if it has no id
}

// New returns nil for a topic without validation. registry may be nil.
func New(registry schemaid.Registry, topic string, config map[string]string) *Batch {
	ofKeys := topicconfig.KeySchema.Enable.Of(config)
	ofValues := topicconfig.ValueSchema.Enable.Of(config)
	if !ofKeys && !ofValues {
		return nil
	}
	b := &Batch{registry: registry}
	if ofKeys {
		rule := schemaid.Rule{Topic: topic, Part: "key", Strategy: topicconfig.KeySchema.Strategy.Of(config)}
		b.Inspection.Key = b.newInspector(rule, schemaid.KeyHeader)
	}
	if ofValues {
		rule := schemaid.Rule{Topic: topic, Part: "value", Strategy: topicconfig.ValueSchema.Strategy.Of(config)}
		b.Inspection.Value = b.newInspector(rule, schemaid.ValueHeader)
	}
	return b
}

// part is the validation of a batch's keys, or of its values.
type part struct {
	batch     *Batch
	rule      schemaid.Rule
	inspector *recordbatch.Inspector
	accepted  [][]byte // prefixes of valid frames
}

func (b *Batch) newInspector(rule schemaid.Rule, header string) *recordbatch.Inspector {
	p := &part{batch: b, rule: rule}
	p.inspector = recordbatch.NewInspector(header, p.inspect)
	return p.inspector
}

func (p *part) inspect(record int32, frame []byte, inHeader bool) {
	b := p.batch
	switch {
	case len(b.doubts) == maxDoubts:
	case !schemaid.HasID(frame, inHeader):
		b.doubts = append(b.doubts, doubt{record: record, rule: p.rule})
	case !p.accepts(frame):
		b.doubts = append(b.doubts, doubt{record, p.rule, slices.Clone(frame)})
	}
}

func (p *part) accepts(frame []byte) bool {
	for _, prefix := range p.accepted {
		if bytes.HasPrefix(frame, prefix) {
			return true
		}
	}
	if p.batch.registry == nil {
		return false
	}
	length := p.batch.registry.Known(p.rule, frame)
	if length > 0 && len(p.accepted) < maxAccepted {
		p.accepted = append(p.accepted, slices.Clone(frame[:length]))
		p.inspector.SkipPrefix(frame[:length]) // which ignores a GUID, so one outside a header is still inspected
	}
	return length > 0
}

// Invalid is a record that fails the validation.
type Invalid struct {
	Record int32 // its index in the batch
	Reason string
}

// invalid does not name a record type, since the producer may lack the permission to read that schema.
func (d doubt) invalid() Invalid {
	r := d.rule
	reason := fmt.Sprintf("the %s has no schema id", r.Part)
	if d.frame != nil {
		id, _ := schemaid.Cut(d.frame)
		reason = fmt.Sprintf("the %s's schema %s is not registered under the subject %s", r.Part, id, subjectOf(r))
	}
	return Invalid{d.record, fmt.Sprintf("%s, and the topic has confluent.%s.schema.validation=true", reason, r.Part)}
}

func subjectOf(r schemaid.Rule) string {
	switch r.Strategy {
	case topicconfig.RecordNameStrategy:
		return "of its record name"
	case topicconfig.TopicRecordNameStrategy:
		return "of the topic and its record name"
	}
	return r.Topic + "-" + r.Part
}
