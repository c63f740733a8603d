package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/internal/spelling"
)

func rootCommand() *cobra.Command {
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
		Args:          unknownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetFlagErrorFunc(flagError)
	addHelp(root)
	addReleaseFlag(root)
	addCommands(root, "Work with topics and consumers:",
		topicCommand(), groupCommand(), schemaCommand(), tableCommand(), txnCommand(), profileCommand())
	addCommands(root, "Run a node or a broker:",
		initCommand(), serveCommand(), brokerCommand(), devCommand(), demoCommand(), configCommand())
	addCommands(root, "Manage a cluster:", clusterCommand(), applyCommand(), costCommand(), migrateCommand(), storeCommand())
	addCommands(root, "Access control:", userCommand(), tokenCommand(), aclCommand(), quotaCommand(), accessCommand())
	addCommands(root, "Back up and recover:", archiveCommand(), backupCommand(), restoreCommand(), recoverCommand())
	addCommands(root, advancedGroup, benchCommand(), checkCommand(), compactCommand(), dumpCommand(),
		filesCommand(), purgeCommand(), replayCommand(), switchCommand(), workerCommand())
	addCommands(root, "", versionCommand(), manCommand(), kubernetesCommand())
	return root
}

// addCommands lists commands under a title of the help, or under cobra's own where that is empty.
func addCommands(parent *cobra.Command, title string, commands ...*cobra.Command) {
	if title != "" {
		parent.AddGroup(&cobra.Group{ID: title, Title: title})
	}
	for _, c := range commands {
		c.GroupID = title
		if c.Args == nil {
			c.Args = argumentsOfUse
		}
	}
	parent.AddCommand(commands...)
}

// family is a command that only holds others.
func family(use, short string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: unknownCommand, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addCommands(c, "", commands...)
	return c
}

// unknownCommand refuses arguments of a command that only holds others.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if known := elsewhere(cmd.Root(), args[0]); known != nil {
		return usagef("unknown command %q (did you mean %s?)", args[0], asTyped(known.CommandPath()))
	}
	return usagef("unknown command %q%s", args[0], spelling.Suggest(args[0], nameEach(cmd.Commands(), (*cobra.Command).Name)))
}

// elsewhere is the command where people find what they look for under a name, nil for none.
func elsewhere(in *cobra.Command, name string) *cobra.Command {
	for _, c := range in.Commands() {
		if slices.Contains(c.SuggestFor, name) {
			return c
		}
		if deeper := elsewhere(c, name); deeper != nil {
			return deeper
		}
	}
	return nil
}

// argumentsOfUse checks the number of arguments by what Use names before its flags: A B, [A], or A...
func argumentsOfUse(cmd *cobra.Command, args []string) error {
	named, _, _ := strings.Cut(strings.ReplaceAll(cmd.Use, "[--", "--"), "--")
	several, optional := strings.Contains(named, "..."), strings.Contains(named, "[")
	switch {
	case !several && !optional:
		return exactly(len(strings.Fields(named))-1, cmd, args)
	case several && len(args) == 0:
		return usagef("requires at least one argument: %s", cmd.UseLine())
	case !several && len(args) > 1:
		return usagef("accepts at most one argument, got %d: %s", len(args), cmd.UseLine())
	}
	return nil
}

func exactly(n int, cmd *cobra.Command, args []string) error {
	if len(args) != n {
		return usagef("expects %s, got %d: %s", counted(n, "argument"), len(args), cmd.UseLine())
	}
	return nil
}

// flagError adds the name that was likely meant to pflag's error.
func flagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return usageError{err}
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	name, _, _ := strings.Cut(unknown.GetSpecifiedName(), "=")
	if near := spelling.Nearest(name, names); near != "" {
		return usagef("%w (did you mean --%s?)", err, near)
	}
	return usageError{err}
}
