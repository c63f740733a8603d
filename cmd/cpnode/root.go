package main

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/accesscontrol"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/apply"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/bench"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/chart"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/cluster"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/configuration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/cost"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/demo"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/files"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/group"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/help"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/inspection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/migrate"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/profiles"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/recovery"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/schema"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/serve"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/setup"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/storecheck"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/switching"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/table"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/topic"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/txn"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/version"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/workers"
)

// topCommand is a command directly below the root. Its name is known before it is built.
type topCommand struct {
	name  string
	build func() *cobra.Command
}

// helpGroups lists the commands, in the groups of the help.
var helpGroups = []struct {
	title    string
	commands []topCommand
}{
	{"Work with topics and consumers:", []topCommand{
		{"topic", topic.Command},
		{"group", group.Command},
		{"schema", schema.Command},
		{"table", table.Command},
		{"txn", txn.Command},
		{"profile", profiles.Command},
	}},
	{"Run a node or a broker:", []topCommand{
		{"init", setup.Command},
		{"serve", serve.Command},
		{"broker", serve.BrokerCommand},
		{"dev", serve.DevCommand},
		{"demo", demo.Command},
		{"config", configuration.Command},
	}},
	{"Manage a cluster:", []topCommand{
		{"cluster", cluster.Command},
		{"apply", apply.Command},
		{"cost", cost.Command},
		{"migrate", migrate.Command},
		{"store", storecheck.Command},
	}},
	{"Access control:", []topCommand{
		{"user", accesscontrol.UserCommand},
		{"token", accesscontrol.TokenCommand},
		{"acl", accesscontrol.ACLCommand},
		{"quota", accesscontrol.QuotaCommand},
		{"access", accesscontrol.AccessCommand},
	}},
	{"Back up and recover:", []topCommand{
		{"archive", recovery.ArchiveCommand},
		{"backup", recovery.BackupCommand},
		{"restore", recovery.RestoreCommand},
		{"recover", recovery.RecoverCommand},
	}},
	{help.AdvancedGroup, []topCommand{
		{"bench", bench.Command},
		{"check", inspection.CheckCommand},
		{"compact", inspection.CompactCommand},
		{"dump", inspection.DumpCommand},
		{"files", files.Command},
		{"purge", files.PurgeCommand},
		{"replay", inspection.ReplayCommand},
		{"switch", switching.Command},
		{"worker", workers.Command},
	}},
	{"", []topCommand{
		{"version", version.Command},
		{"man", help.ManCommand},
		{"kubernetes", chart.Command},
	}},
}

// rootFor returns a root that can carry out a command line. Building all commands with their flags takes longer than most
// of them run, so it builds only the one that the line begins with, unless the outcome can depend on the others.
func rootFor(args []string) *cobra.Command {
	if len(args) == 0 {
		return rootCommand()
	}
	root := rootWith(func(name string) bool { return name == args[0] })
	found, _, err := root.Find(args)
	if err != nil || readsOtherCommands(found) {
		return rootCommand()
	}
	return root
}

// readsOtherCommands reports whether c may look at commands outside its own family.
func readsOtherCommands(c *cobra.Command) bool {
	// The root is found for help, for completion, for a mistyped command, and if a flag comes first.
	isRoot := !c.HasParent()
	// A family answers an unknown verb with a suggestion from any family.
	isFamily := c.HasSubCommands()
	return isRoot || isFamily || c.Name() == "man"
}

// rootCommand returns the root with all commands.
func rootCommand() *cobra.Command {
	return rootWith(func(string) bool { return true })
}

// rootWith returns the root with the commands whose names are wanted.
func rootWith(wanted func(name string) bool) *cobra.Command {
	root := bareRoot()
	for _, listed := range helpGroups {
		var commands []*cobra.Command
		for _, c := range listed.commands {
			if wanted(c.name) {
				commands = append(commands, c.build())
			}
		}
		cli.AddCommands(root, listed.title, commands...)
	}
	return root
}

// bareRoot returns the root with its flags, and no command below it.
func bareRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "cpnode",
		Short: "A Kafka broker that stores records in object storage",
		Long: `cpnode is a Kafka broker that stores records in S3, GCS or Azure Blob Storage.
Kafka clients and tools connect to it unchanged. It is one binary that runs a
cluster and manages it, with no ZooKeeper and no database.`,
		Example: `  cpnode dev                                     run a broker on 127.0.0.1:9092
  echo hello | cpnode topic produce greetings    in a second terminal
  cpnode topic consume greetings --group me --exit
  cpnode group describe me                       members, offsets and lag`,
		Args:          cli.UnknownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetFlagErrorFunc(cli.FlagError)
	help.Add(root)
	version.AddFlag(root)
	return root
}
