package configuration

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

// importFlags set the keys that a server.properties file cannot.
var importFlags = []struct{ flag, key, usage string }{
	{"object.store.url", "object.store.url", "bucket for the records, such as s3://BUCKET/PREFIX; default: a local directory"},
	{"data-dir", "data.dir", "directory for the node's state; not one of Kafka's log.dirs"},
	{"tls.cert.file", "tls.cert.file", "PEM certificate of the TLS listeners, in place of a Java key store"},
	{"tls.key.file", "tls.key.file", "unencrypted PEM private key of --tls.cert.file"},
	{"tls.client.ca.file", "tls.client.ca.file", "PEM CA certificates of clients, in place of a Java trust store"},
}

func importCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "import FILE",

		SuggestFor: []string{"import"},
		Short:      "Convert a Kafka broker's server.properties",
		Long: `Prints a cpnode configuration with the listeners, limits and topic defaults of a
Kafka broker. Standard error lists each key that does not apply to cpnode, without
its value, and the decisions that are left to you. No data is moved.

Without --object.store.url, the command creates an empty directory as a trial
object store.`,
		Example: `  cpnode config import server.properties > cpnode.yaml
  cpnode config import server.properties --object.store.url s3://kafka/prod \
    --tls.cert.file broker.pem --tls.key.file broker-key.pem > cpnode.yaml`,
	}
	for _, f := range importFlags {
		c.Flags().String(f.flag, "", f.usage)
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		imported, err := importFile(cmd, args[0])
		if err != nil {
			return cli.Usage(err)
		}
		if dir := imported.Settings["object.store.directory"]; dir != "" { // a node never creates it: it may be a mount that is missing
			if err := os.MkdirAll(dir, 0o700); err != nil {
				output.Warn(cmd, "create object.store.directory before starting the node: "+err.Error())
			}
		}
		if *format == output.JSON {
			return format.Print(cmd, imported, nil)
		}
		if _, err := fmt.Fprint(cmd.OutOrStdout(), imported.File); err != nil {
			return err
		}
		return printImportReport(&output.Printer{Out: cmd.ErrOrStderr()}, imported)
	}
	return c
}

func importFile(cmd *cobra.Command, path string) (*config.Imported, error) {
	given := map[string]string{}
	for _, f := range importFlags {
		if value := cmd.Flag(f.flag).Value.String(); value != "" {
			given[f.key] = value
		}
	}
	if (given["tls.cert.file"] == "") != (given["tls.key.file"] == "") {
		return nil, errors.New("--tls.cert.file and --tls.key.file must be used together")
	}
	if _, err := (keyfiles.Files{CertFile: given["tls.cert.file"],
		KeyFile: given["tls.key.file"], CAFile: given["tls.client.ca.file"]}).Read(); err != nil {
		return nil, err
	}
	file, err := properties.ReadFile(path)
	if err != nil {
		return nil, err
	}
	imported, err := config.Import(file, given)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return imported, nil
}

func printImportReport(p *output.Printer, imported *config.Imported) error {
	for _, i := range imported.Ignored {
		p.Row(i.Line, cmp.Or(i.Key, "(not shown)"), i.Reason)
	}
	p.TableOr("every key was imported", "LINE", "NOT IMPORTED", "WHY")
	for _, text := range imported.Todo {
		p.Line("TODO: " + text)
	}
	return p.Err
}
