package setup

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/deployment"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Command returns `cpnode init`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "init DIR",
		Short: "Write the configuration, certificates and secrets of a new cluster",
		Long: `Creates the directory DIR, with a subdirectory for each host. Copy each
subdirectory to /etc/cpnode on its host. The cluster has TLS and access control
from its first start, and clients stay in their zone. You get a profile, named
after DIR, that logs in as the user admin.

Give --node 3, 5 or 7 times: the name or address by which clients reach the host,
its zone, and the subnets of the clients in that zone. The object store is
configured as for serve. The command contacts no host, and overwrites nothing.`,
		Example: `  cpnode init prod --object.store.url s3://records/prod --schema-registry \
    --node cpnode-a,us-east-1a,10.0.0.0/20 \
    --node cpnode-b,us-east-1b,10.0.16.0/20 \
    --node cpnode-c,us-east-1c,10.0.32.0/20`,
		SuggestFor: []string{"setup", "deploy"},
	}
	cli.AddCommands(c, "", initAddCommand(), initRemoveCommand(), initClientCommand(), initRenewCommand(), initReplaceCACommand())
	given, format := addHostFlags(c), output.AddFlag(c)
	var options deployment.Options
	c.Flags().BoolVar(&options.SchemaRegistry, "schema-registry", false, "serve a schema registry on every host, with TLS on port 8081")
	config.AddObjectStoreFlags(c.Flags())
	cli.ShowOnlyFlags(c, "node", "broker", "schema-registry", "output",
		"object.store.url", "object.store.endpoint", "object.store.access.key", "object.store.secret.key.file")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		dir := filepath.Clean(args[0])
		hosts, err := given.parse()
		if err != nil {
			return err
		}
		store, warnings, err := storeToDeploy(cmd, hosts[0].Local())
		if err != nil {
			return err
		}
		admin, err := planAdminProfile(dir, hosts)
		if err != nil {
			return err
		}
		result, err := deployment.Create(dir, hosts, store, options)
		if err != nil {
			return cli.Usage(err)
		}
		result.Warnings = append(result.Warnings, warnings...)
		saved := admin.save(result)
		return printInit(cmd, format, dir, result, saved, func(p *output.Printer) { printFirstStart(p, dir, result.Hosts, saved) })
	}
	return c
}

func initAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "add DIR",
		Short: "Write the configuration directory of an additional node or broker",
		Long: `Writes the configuration directory of a new host, with the shared settings of the
first node in DIR. Subnets are not needed for a zone that the cluster already uses.
No other file changes.`,
		Example: `  cpnode init add prod --broker broker-1,us-east-1a
  cpnode init add prod --node cpnode-d,us-east-1a --node cpnode-e,us-east-1b`,
	}
	given, format := addHostFlags(c), output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		hosts, err := given.parse()
		if err != nil {
			return err
		}
		result, err := deployment.Add(args[0], hosts)
		if err != nil {
			return cli.Usage(err)
		}
		return printInit(cmd, format, args[0], result, "", func(p *output.Printer) { printJoin(p, args[0], result.Hosts) })
	}
	return c
}

func initRemoveCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove DIR HOST",
		Short: "Remove a former host from the configuration directories",
		Long: `Run this after cpnode cluster remove. The command sets the host's directory aside,
and updates the other directories to list the remaining nodes. A node needs that
list to rejoin after it has lost its disk, and a broker needs the list to find the
nodes.`,
		Example: "  cpnode init remove prod cpnode-c",
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		result, err := deployment.Remove(args[0], args[1])
		if err != nil {
			return cli.Usage(err)
		}
		return printInit(cmd, format, args[0], result, "", func(p *output.Printer) { printNewNodeList(p, args[0], result) })
	}
	return c
}

func initClientCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "client DIR USER",
		Short: "Write a password for a user, and settings for Java and librdkafka",
		Long: `Writes a new password, a properties file for Java clients and Kafka's tools, and
another for kcat and librdkafka. To create the user, run cpnode user add.`,
		Example: "  cpnode init client prod shop\n  cpnode user add shop < prod/clients/shop.password",
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		dir, user := args[0], args[1]
		warnings, err := deployment.AddClient(dir, user)
		if err != nil {
			return cli.Usage(err)
		}
		output.WarnOfEach(cmd, warnings)
		files := deployment.ClientFiles(dir, user)
		return format.Print(cmd, files, func(p *output.Printer) {
			p.Row(files.Password, "the password")
			p.Row(files.Java, "Java clients and Kafka's tools")
			p.Row(files.Librdkafka, "kcat and librdkafka")
			p.Table("FILE", "FOR")
			p.Linef("\nCreate the user, and then grant it permissions with `%s acl add`:", cli.Program)
			p.Linef("  %s user add %s < %s", cli.Program, user, cli.ShellWord(files.Password))
		})
	}
	return c
}

func initRenewCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "renew DIR",
		Short: "Replace the certificates in the hosts' directories",
		Long: `Gives every host in DIR a new key, and a certificate that is valid for a year.
Copy the files to the hosts, which use them without a restart.`,
		Example: "  cpnode init renew prod",
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		result, err := deployment.Renew(args[0])
		if err != nil {
			return err
		}
		return printInit(cmd, format, args[0], result, "", func(p *output.Printer) {
			printCopy(p, args[0], result.Hosts, "host.pem", "host.key")
		})
	}
	return c
}

func initReplaceCACommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "replace-ca DIR",
		Short: "Replace the certificate authority, without downtime",
		Long: `Replaces the CA in three steps. Copy the files to all hosts after each step.

  1. replace-ca creates a new CA, and puts both CAs into every ca.pem.
     Give that file to all clients too.
  2. renew issues certificates from the new CA.
  3. replace-ca --finish removes the old CA from every ca.pem.`,
		Example: "  cpnode init replace-ca prod\n  cpnode init renew prod\n  cpnode init replace-ca prod --finish",
	}
	finish := c.Flags().Bool("finish", false, "remove the old CA, once all hosts have certificates from the new CA")
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		dir, step := args[0], deployment.ReplaceCA
		if *finish {
			step = deployment.RetireCA
		}
		result, err := step(dir)
		if err != nil {
			return err
		}
		return printInit(cmd, format, dir, result, "", func(p *output.Printer) {
			printCopy(p, dir, result.Hosts, "ca.pem")
			if *finish {
				p.Linef("\nClients may now drop the old CA: %s contains only the new CA.", filepath.Join(dir, "ca.pem"))
				return
			}
			p.Linef("\nGive %s, which has both CAs, to all clients and restart them. Then:", filepath.Join(dir, "ca.pem"))
			p.Linef("  %s init renew %s", cli.Program, cli.ShellWord(dir))
		})
	}
	return c
}

// hostFlags name the hosts of a cluster.
type hostFlags struct{ nodes, brokers []string }

func addHostFlags(c *cobra.Command) *hostFlags {
	f := &hostFlags{}
	c.Flags().StringArrayVar(&f.nodes, "node", nil, "a node: `HOST,ZONE,SUBNET`, with any number of subnets")
	c.Flags().StringArrayVar(&f.brokers, "broker", nil, "a stateless broker, as `HOST,ZONE,SUBNET`")
	return f
}

// parse returns at least one host.
func (f *hostFlags) parse() (hosts []deployment.Host, _ error) {
	for i, text := range slices.Concat(f.nodes, f.brokers) {
		h, err := deployment.ParseHost(text)
		h.Broker = i >= len(f.nodes)
		if err != nil {
			return nil, cli.Usagef("--%s %q: %w", roleOf(h), text, err)
		}
		hosts = append(hosts, h)
	}
	if len(hosts) == 0 {
		return nil, cli.Usagef("--node: is required for each node, such as --node cpnode-a,us-east-1a,10.0.0.0/20")
	}
	return hosts, nil
}

func roleOf(h deployment.Host) string {
	if h.Broker {
		return "broker"
	}
	return "node"
}

// initResult is the output of `cpnode init -o json`, and of its verbs that write hosts' folders.
type initResult struct {
	Hosts            []initHost `json:"hosts"`
	Endpoints        []string   `json:"endpoints"`
	BootstrapServers []string   `json:"bootstrap_servers"`
	Profile          string     `json:"profile,omitempty"`
	ExpiresAt        int64      `json:"certificates_expire_at,omitempty"` // Unix milliseconds
	Warnings         []string   `json:"warnings,omitempty"`
}

type initHost struct {
	Host   string `json:"host"`
	Role   string `json:"role"`
	Zone   string `json:"zone"`
	Folder string `json:"folder"`
}

// printInit lists the folders that were written. For people, next adds what to do with them.
func printInit(
	cmd *cobra.Command, format *output.Format, dir string, r *deployment.Result, profile string, next func(*output.Printer),
) error {
	for _, warning := range r.Warnings {
		output.Warn(cmd, warning)
	}
	result := initResult{Endpoints: r.Endpoints, BootstrapServers: r.BootstrapServers, Profile: profile, Warnings: r.Warnings}
	expiry := ""
	if !r.Expires.IsZero() {
		result.ExpiresAt = r.Expires.UnixMilli()
		expiry = fmt.Sprintf("The certificates expire on %s; `%s init renew %s` renews them.",
			r.Expires.UTC().Format(time.DateOnly), cli.Program, cli.ShellWord(dir))
	}
	for _, h := range r.Hosts {
		result.Hosts = append(result.Hosts, initHost{h.Name, roleOf(h), h.Zone, deployment.HostDir(dir, h)})
	}
	return format.Print(cmd, result, func(p *output.Printer) {
		for _, h := range result.Hosts {
			p.Row(h.Host, h.Role, h.Zone, h.Folder)
		}
		p.Table("HOST", "ROLE", "ZONE", "DIRECTORY")
		if expiry != "" {
			p.Linef("\n%s", expiry)
		}
		next(p)
	})
}
