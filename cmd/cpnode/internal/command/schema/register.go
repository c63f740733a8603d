package schema

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/schemaadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/schemafile"
	"github.com/cpnode/cpnode/registry/serde"
)

const schemaFileHelp = `FILE is Avro, Protobuf or JSON Schema; - is standard input. The type is detected
from the extension or the content. A reference specifies an Avro type, a Protobuf
import or a JSON Schema $ref, and the subject that defines it.`

// schemaFlags say how a file becomes a schema.
type schemaFlags struct {
	typ        string
	references []string
	normalize  bool
}

func addSchemaFlags(c *cobra.Command) *schemaFlags {
	f := &schemaFlags{}
	c.Flags().StringVar(&f.typ, "type", "", "avro, protobuf or json")
	c.Flags().StringArrayVar(&f.references, "reference", nil, "NAME=SUBJECT[:VERSION] of a schema that this one uses; may be repeated")
	c.Flags().BoolVar(&f.normalize, "normalize", false, "normalize the schema, ignoring insignificant differences in order")
	cli.CompleteWords(c, "type", "avro", "protobuf", "json")
	return f
}

// read returns the schema of a file, and the context for requests with it.
func (f *schemaFlags) read(ctx context.Context, s *schemaSession, path string) (_ context.Context, schema sr.Schema, err error) {
	if f.typ != "" && schema.Type.UnmarshalText([]byte(strings.ToUpper(f.typ))) != nil {
		return ctx, schema, cli.Usagef("--type: %q is not avro, protobuf or json", f.typ)
	}
	schema.Schema, err = schemafile.Read(path, s.cmd.InOrStdin())
	if err != nil {
		return ctx, schema, err
	}
	if f.typ == "" {
		var known bool
		schema.Type, known = schemafile.TypeOf(path, schema.Schema)
		if !known {
			return ctx, schema, cli.Usagef("%s may be Avro or JSON Schema: use --type", path)
		}
	}
	schema.References, err = resolveReferences(ctx, s.Client, f.references)
	if f.normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	return ctx, schema, err
}

func resolveReferences(ctx context.Context, client *serde.Client, flags []string) (references []sr.SchemaReference, _ error) {
	for _, flag := range flags {
		reference, err := schemaadmin.Resolve(ctx, client.Client, flag)
		if errors.Is(err, schemaadmin.ErrReference) {
			return nil, cli.Usagef("--reference: %w", err)
		}
		if err != nil {
			return nil, fmt.Errorf("--reference %s: %w", reference.Name, err)
		}
		references = append(references, reference)
	}
	return references, nil
}

func registerCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "register SUBJECT FILE",
		Aliases: []string{"create"},
		Short:   "Add a schema to a subject",
		Long: `Adds a schema version, if it is compatible, and prints its version number and id.
A schema that is already registered under the subject keeps its version and id.
Serializers look for the subjects TOPIC-value and TOPIC-key, which require the
permission write on the topic.

` + schemaFileHelp,
		Example: `  cpnode schema register orders-value order.avsc
  cpnode schema register orders-value order.proto --reference money.proto=money:1`,
	}
	f := addSchemaFlags(c)
	return registryCommand(c, func(ctx context.Context, s *schemaSession, args []string) error {
		ctx, schema, err := f.read(ctx, s, args[1])
		if err != nil {
			return err
		}
		plan, err := schemaadmin.PlanRegistration(ctx, s.Client.Client, args[0], schema)
		if err != nil {
			return err
		}
		if _, err := plan.Apply(ctx, s.Client.Client); err != nil {
			return err
		}
		found, err := s.LookupSchema(ctx, args[0], schema)
		if err != nil {
			return fmt.Errorf("the schema is registered, but its version is unknown: %w", err)
		}
		return s.print(describeSchema(found), func(p *output.Printer) {
			p.Linef("%s version %d has the id %d (%s)", found.Subject, found.Version, found.ID, found.Type)
		})
	})
}

func checkCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "check SUBJECT FILE",
		Short: "Check whether a schema could be registered",
		Long: `Checks a schema against the subject's compatibility level, and changes nothing.
If the schema is not compatible, the command lists the incompatible fields and
exits 1.

` + schemaFileHelp,
		Example: "  cpnode schema check orders-value order.avsc",
	}
	f := addSchemaFlags(c)
	return registryCommand(c, func(ctx context.Context, s *schemaSession, args []string) error {
		ctx, schema, err := f.read(ctx, s, args[1])
		if err != nil {
			return err
		}
		verdict, err := schemaadmin.Check(ctx, s.Client.Client, args[0], schema)
		if err != nil {
			return err
		}
		err = s.print(verdict, func(p *output.Printer) {
			if verdict.Is {
				p.Linef("the schema is compatible with %s", args[0])
			}
			for _, reason := range verdict.Messages {
				p.Line(reason)
			}
		})
		if err == nil && !verdict.Is {
			return fmt.Errorf("the schema is not compatible with %s", output.Printable(args[0]))
		}
		return err
	})
}
