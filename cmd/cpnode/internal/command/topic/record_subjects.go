package topic

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/registry/serde"
)

// subjectPatience is the longest that a registry which does not respond can delay the first record.
const subjectPatience = time.Second

// subjectCheck warns once if a key or value without a schema goes to a topic that has a subject for it.
type subjectCheck struct {
	part    serde.Part
	flag    string
	subject string
	exists  chan bool // nil once there is nothing more to say
}

// warnOfMissingSchemas asks the registry while the producer connects. The warning is only advice, so a registry that is
// absent, slow or denies the request changes nothing.
func warnOfMissingSchemas(ctx context.Context, s *connection.KafkaSession, url string, o *kafkaclient.ProduceOptions) (stop func()) {
	registry, err := s.Registry(url)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, subjectPatience)
	key := &subjectCheck{part: serde.Key, flag: "--key-schema", subject: o.Topic + "-key"}
	value := &subjectCheck{part: serde.Value, flag: "--schema", subject: o.Topic + "-value"}
	mayHaveKeys := o.Key != nil || o.KeySeparator != "" || o.Format == kafkaclient.FormatJSON
	if o.EncodeKey == nil && mayHaveKeys {
		key.lookUp(ctx, registry)
	}
	if o.EncodeValue == nil {
		value.lookUp(ctx, registry)
	}
	o.Inspect = func(r *kgo.Record) {
		key.inspect(r, r.Key, o.Warn)
		value.inspect(r, r.Value, o.Warn)
	}
	return func() {
		cancel()
		registry.Close()
	}
}

func (c *subjectCheck) lookUp(ctx context.Context, registry *serde.Client) {
	exists := make(chan bool, 1)
	c.exists = exists
	go func() {
		versions, err := registry.SubjectVersions(ctx, c.subject)
		exists <- err == nil && len(versions) > 0
	}()
}

func (c *subjectCheck) inspect(r *kgo.Record, data []byte, warn func(string)) {
	if c.exists == nil || data == nil || serde.HasSchema(r, c.part) {
		return
	}
	if <-c.exists {
		warn(fmt.Sprintf("the %s is written without a schema, though the registry has the subject %s, and consumers that expect "+
			"a schema will fail on this record; to encode JSON, use %s %s", c.part, c.subject, c.flag, c.subject))
	}
	c.exists = nil
}
