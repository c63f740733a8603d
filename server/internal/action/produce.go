package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/ops"
)

// deliveryTimeout is shorter than the request timeout, so that the user sees the Kafka client's own error.
const deliveryTimeout = 15 * time.Second

// subjectTimeout is the longest that a registry which does not respond can delay a record, for each subject.
const subjectTimeout = 2 * time.Second

type record struct {
	Topic string `json:"topic"`
	// Partition is nil to choose the partition by key.
	Partition *int32 `json:"partition"`
	// Key and Value are nil for null.
	Key     *string     `json:"key"`
	Value   *string     `json:"value"`
	Headers [][2]string `json:"headers"`
	// KeySchema and ValueSchema select the schema that encodes Key or Value. The field must then be JSON.
	KeySchema   schemaChoice `json:"key_schema"`
	ValueSchema schemaChoice `json:"value_schema"`
}

type schemaChoice struct {
	// Subject is SUBJECT[:VERSION], or empty for no schema.
	Subject string `json:"subject"`
	// Message is a message type in a Protobuf schema, or empty for the schema's first message type.
	Message string `json:"message"`
}

// produce plans the writing of one record, which needs a confirmation only if it has warnings. The plan records an audit event, because
// the audit log does not record individual records from Kafka clients.
func produce(ctx context.Context, s *session, in *record) (*plan, error) {
	o, err := s.produceOptions(ctx, in)
	if err != nil {
		return nil, err
	}
	var value string
	if in.Value != nil {
		value = *in.Value
	}
	var checked review.Review
	if in.Key != nil && o.EncodeKey == nil {
		s.warnOfSubject(ctx, &checked, in.Topic, "key")
	}
	if in.Value != nil && o.EncodeValue == nil {
		s.warnOfSubject(ctx, &checked, in.Topic, "value")
	}
	p := render(&checked, "")
	p.apply = func(ctx context.Context) (string, error) {
		kafka, err := s.kafka(ctx)
		if err != nil {
			return "", err
		}
		written, err := kafka.Produce(ctx, strings.NewReader(value), o)
		if err != nil || written.Records == 0 {
			return "", cmp.Or(err, errors.New("the record was not sent"))
		}
		at := written.Partitions[0]
		s.config.Audit(s.user, access.AuditEvent{
			Kind: access.AuditChange, Action: "ui-produce", Resource: fmt.Sprintf("%s %q", ops.ResourceTopic, in.Topic),
			Details: fmt.Sprintf("topic %q, partition %d, offset %d", in.Topic, at.Partition, at.FirstOffset), Outcome: access.AuditOK,
		})
		return fmt.Sprintf("The record was written to partition %d of %s, at offset %d.", at.Partition, in.Topic, at.FirstOffset), nil
	}
	return p, nil
}

// warnOfSubject precedes the writing of a key or value without a schema. It warns if the topic has, or may have, a subject for it.
func (s *session) warnOfSubject(ctx context.Context, r *review.Review, topic, part string) {
	if s.config.Schemas == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, subjectTimeout)
	defer cancel()
	subject := topic + "-" + part
	switch exists, err := s.config.Schemas.Has(ctx, s.user, subject); {
	case isDenial(err):
	case err != nil:
		r.Warnf(review.Unchecked, "the %s is written without a schema, and the schema registry could not be checked for the subject %s: "+
			"consumers that expect a schema will fail on this record", part, subject)
	case exists:
		warning := review.Noticef(review.NoSchema, "the %s is written without a schema, though the registry has the subject %s, "+
			"and consumers that expect a schema will fail on this record", part, subject)
		warning.Subject = subject
		r.Warnings = append(r.Warnings, warning)
	}
}

// produceOptions converts the input to the Kafka client's options: the key, the headers and the schema encoders. A null value becomes a
// tombstone.
func (s *session) produceOptions(ctx context.Context, in *record) (o kafkaclient.ProduceOptions, err error) {
	o = kafkaclient.ProduceOptions{Topic: in.Topic, Partition: in.Partition, Timeout: deliveryTimeout}
	o.Format, o.Tombstones = kafkaclient.FormatRaw, in.Value == nil
	o.Warn = func(string) {} // the warnings only apply to lines of a file
	if in.Key != nil {
		o.Key = []byte(*in.Key)
	}
	for _, h := range in.Headers {
		o.Headers = append(o.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	o.EncodeKey, err = s.encoder(ctx, in.KeySchema)
	if err != nil {
		return o, fmt.Errorf("key schema: %w", err)
	}
	o.EncodeValue, err = s.encoder(ctx, in.ValueSchema)
	if err != nil {
		return o, fmt.Errorf("value schema: %w", err)
	}
	return o, nil
}

// encoder returns the function that encodes JSON with the chosen schema, or nil if no subject is chosen.
func (s *session) encoder(ctx context.Context, choice schemaChoice) (kafkaclient.Encode, error) {
	switch {
	case choice.Subject == "" && choice.Message != "":
		return nil, errors.New("a Protobuf message requires a subject")
	case choice.Subject == "":
		return nil, nil
	case s.config.Schemas == nil:
		return nil, errors.New(noRegistry)
	}
	subject, version := schemaadmin.SplitVersion(choice.Subject)
	registry, err := s.config.Schemas.ClientFor(s.user, subject)
	if err != nil {
		return nil, err
	}
	encoder, err := registry.Encoder(ctx, subject, version, choice.Message)
	if err != nil {
		return nil, err
	}
	return encoder.Encode, nil
}
