package topic

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/registry/serde"
)

// maxDecodeWarnings bounds the different reasons that consume reports.
const maxDecodeWarnings = 10

// RecordDecoder decodes what consume prints, and says once for each reason why it could not. The zero value decodes nothing.
type RecordDecoder struct {
	decode func(*kgo.Record, serde.Part) (*serde.Decoded, error)
	warn   func(string)
	// quiet omits that there is no registry: a script that reads binary records never asked for one.
	quiet  bool
	warned map[string]bool

	requested  bool // a flag asks for decoding
	keepsBytes bool // the output has the bytes beside what is decoded

	numbers map[serde.Part]numberFormat // the parts that are decoded as numbers, and not by a schema
}

var errNotRequested = errors.New("the registry in --command-config is used for piped output only with --decode; --raw silences this")

// open finds the registry, and returns what closes it.
func (d *RecordDecoder) open(ctx context.Context, s *connection.KafkaSession, url string) (closeRegistry func(), _ error) {
	unasked := !d.requested && !output.IsTerminal(s.Cmd.OutOrStdout())
	d.quiet = unasked
	// A file that applications share names a registry for their sake. A script that uses it may decode the bytes itself.
	if unasked && !d.keepsBytes && namesRegistry(s.Flags.Properties) {
		return d.failWith(errNotRequested), nil
	}
	registry, err := s.Registry(url)
	if err != nil && url != "" {
		return nil, err
	}
	if err != nil {
		return d.failWith(err), nil
	}
	d.decode = func(r *kgo.Record, part serde.Part) (*serde.Decoded, error) { return registry.Decode(ctx, r, part) }
	return registry.Close, nil
}

// failWith gives the reason that nothing is decoded, which matters only once a record has a schema.
func (d *RecordDecoder) failWith(reason error) (closeRegistry func()) {
	d.decode = func(*kgo.Record, serde.Part) (*serde.Decoded, error) { return nil, reason }
	return func() {}
}

func namesRegistry(propertiesFile string) bool {
	c, _ := serde.ReadConfig(propertiesFile, "") // opening the registry reports the error
	return len(c.URLs) > 0
}

// part returns nil for a key or value that is printed as it is.
func (d *RecordDecoder) part(r *kgo.Record, part serde.Part) *serde.Decoded {
	_, isNumber := d.numbers[part] // a small long begins like a schema id
	if d.decode == nil || isNumber || !serde.HasSchema(r, part) {
		return nil
	}
	decoded, err := d.decode(r, part)
	if errors.Is(err, serde.ErrNoRegistry) {
		err = connection.ErrNoRegistry
	}
	switch {
	case err == nil || errors.Is(err, context.Canceled) || errors.Is(err, serde.ErrNoSchema):
	case d.quiet && (errors.Is(err, connection.ErrNoRegistry) || errors.Is(err, connection.ErrOnlyKafka)):
	default:
		d.warnOnce(r, part, err)
	}
	return decoded
}

// warnOnce reports the first record that is printed undecoded for a reason.
func (d *RecordDecoder) warnOnce(r *kgo.Record, part serde.Part, reason error) {
	if d.warned[reason.Error()] || len(d.warned) >= maxDecodeWarnings {
		return
	}
	d.warned[reason.Error()] = true
	d.warn(fmt.Sprintf("partition %d, offset %d: the %s is printed undecoded, as are others with this reason: %v",
		r.Partition, r.Offset, part, reason))
}

// field is what --print shows for a name.
func (d *RecordDecoder) field(name string, r *kgo.Record) []byte {
	switch name {
	case "key", "value":
		if number := d.number(r, serde.Part(name)); number != nil {
			return bytes.Trim(number, `"`)
		}
		if decoded := d.part(r, serde.Part(name)); decoded != nil {
			return decoded.JSON
		}
	case "key-schema":
		return schemaLabel(d.part(r, serde.Key))
	case "value-schema":
		return schemaLabel(d.part(r, serde.Value))
	}
	return recordFields[name](r)
}

// schemaLabel is in the form that produce --schema takes.
func schemaLabel(decoded *serde.Decoded) []byte {
	switch {
	case decoded == nil:
		return nil
	case decoded.Schema.Subject == "":
		return fmt.Appendf(nil, "id %d", decoded.Schema.ID)
	}
	return fmt.Appendf(nil, "%s:%d", decoded.Schema.Subject, decoded.Schema.Version)
}

func (d *RecordDecoder) appendJSON(line []byte, r *kgo.Record, partitions int) []byte {
	fields := kafkaclient.DecodedFields{KeyJSON: d.number(r, serde.Key), ValueJSON: d.number(r, serde.Value)}
	if key := d.part(r, serde.Key); key != nil {
		fields.KeyJSON, fields.KeySchema = key.JSON, key.Schema
	}
	if value := d.part(r, serde.Value); value != nil {
		fields.ValueJSON, fields.ValueSchema = value.JSON, value.Schema
	}
	return kafkaclient.AppendJSON(line, r, partitions, fields)
}

// encodingFlags are the flags of produce that name schemas.
type encodingFlags struct {
	registry                 *string
	value, key               string
	valueMessage, keyMessage string
}

func addEncodingFlags(c *cobra.Command) *encodingFlags {
	f := &encodingFlags{registry: connection.AddRegistryFlag(c)}
	c.Flags().StringVar(&f.value, "schema", "", "encode each value, which is JSON, with this SUBJECT[:VERSION]")
	c.Flags().StringVar(&f.key, "key-schema", "", "encode each key with this SUBJECT[:VERSION]")
	c.Flags().StringVar(&f.valueMessage, "message", "", "Protobuf message of --schema; default: the first")
	c.Flags().StringVar(&f.keyMessage, "key-message", "", "Protobuf message of --key-schema; default: the first")
	return f
}

func (f *encodingFlags) check(cmd *cobra.Command) error {
	switch given := cmd.Flags().Changed; {
	case given("schema") && f.value == "" || given("key-schema") && f.key == "":
		return cli.Usagef("--schema, --key-schema: must not be empty")
	case f.valueMessage != "" && f.value == "":
		return cli.Usagef("--message: requires --schema")
	case f.keyMessage != "" && f.key == "":
		return cli.Usagef("--key-message: requires --key-schema")
	case *f.registry != "" && f.value+f.key == "":
		return cli.Usagef("--registry: requires --schema or --key-schema")
	}
	return nil
}

// setEncoders fetches the schemas, before any input is read.
func (f *encodingFlags) setEncoders(ctx context.Context, s *connection.KafkaSession, in *kafkaclient.Input) error {
	if f.value+f.key == "" {
		return nil
	}
	registry, err := s.Registry(*f.registry)
	if err != nil {
		return err
	}
	defer registry.Close()
	in.EncodeValue, err = encoderFor(ctx, registry, f.value, f.valueMessage)
	if err != nil {
		return fmt.Errorf("--schema: %w", err)
	}
	in.EncodeKey, err = encoderFor(ctx, registry, f.key, f.keyMessage)
	if err != nil {
		return fmt.Errorf("--key-schema: %w", err)
	}
	return nil
}

// encoderFor returns nil without a subject.
func encoderFor(ctx context.Context, registry *serde.Client, subjectAndVersion, message string) (kafkaclient.Encode, error) {
	if subjectAndVersion == "" {
		return nil, nil
	}
	subject, version := schemaadmin.SplitVersion(subjectAndVersion)
	encoder, err := registry.Encoder(ctx, subject, version, message)
	if err != nil {
		return nil, connection.ExplainRegistry(err)
	}
	return encoder.Encode, nil
}
