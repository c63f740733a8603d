package topic

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/registry/serde"
)

// maxCheckedSchemas bounds what a schemaCheck remembers. Beyond that it compares each record.
const maxCheckedSchemas = 10_000

// schemaCheck compares what copied bytes mean here with what consume decoded. A schema id counts within one registry,
// so another may have given it to another schema.
type schemaCheck struct {
	decode  func(*kgo.Record, serde.Part) (*serde.Decoded, error)
	warn    func(string)
	checked map[string]bool
	warned  bool // it then stops, since a registry that fails would hold up each new schema
}

// checkCopiedSchemas returns what closes the registry. That gets no request until a line names a schema.
func checkCopiedSchemas(ctx context.Context, s *connection.KafkaSession, url string, in *kafkaclient.Input) (closeRegistry func()) {
	c := &schemaCheck{warn: in.Warn, checked: map[string]bool{}}
	in.CheckSchemas = c.record
	registry, err := s.Registry(url)
	if err != nil {
		c.decode = func(*kgo.Record, serde.Part) (*serde.Decoded, error) { return nil, err }
		return func() {}
	}
	c.decode = func(r *kgo.Record, part serde.Part) (*serde.Decoded, error) { return registry.Decode(ctx, r, part) }
	return registry.Close
}

func (c *schemaCheck) record(r *kgo.Record, source kafkaclient.DecodedFields) error {
	if err := c.part(r, serde.Key, source.KeySchema, source.KeyJSON); err != nil {
		return err
	}
	return c.part(r, serde.Value, source.ValueSchema, source.ValueJSON)
}

// part checks the first record of each schema. It rejects one only if this registry reads other data under another subject.
func (c *schemaCheck) part(r *kgo.Record, part serde.Part, sourceSchema any, sourceJSON []byte) error {
	schema, named := sourceSchema.(map[string]any)
	if !named || c.warned || sourceJSON == nil || !serde.HasSchema(r, part) {
		return nil
	}
	name := fmt.Sprintf("%s %v %v %v", part, schema["id"], schema["subject"], schema["version"])
	if c.checked[name] {
		return nil
	}
	if len(c.checked) < maxCheckedSchemas {
		c.checked[name] = true
	}
	cure := "register the schema here, and re-encode the records with --schema SUBJECT"
	if part == serde.Key {
		cure = "register the schema here, and re-encode the keys with --key-schema SUBJECT"
	}
	here, err := c.decode(r, part)
	switch {
	case err != nil:
		c.warned = true
		c.warn(fmt.Sprintf("the %s keeps the schema id of its source, and cannot be decoded here: %v; unless both use one registry, %s",
			part, err, cure))
	case sameJSON(here.JSON, sourceJSON):
	case here.Schema.Subject != "" && here.Schema.Subject != schema["subject"]:
		return fmt.Errorf("%s: its schema id means %s here, so consumers would read other data; %s, or copy with consume --raw",
			part, schemaLabel(here), cure)
	default:
		c.warned = true
		c.warn(fmt.Sprintf("the bytes of the %s are written, and do not decode to its %s_json here; %s", part, part, cure))
	}
	return nil
}

func sameJSON(a, b []byte) bool {
	var first, second any
	return json.Unmarshal(a, &first) == nil && json.Unmarshal(b, &second) == nil && reflect.DeepEqual(first, second)
}
