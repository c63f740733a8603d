package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/base/words"
)

// Annotate notes a value in a command's annotations.
func Annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// ListedCommands are the subcommands that the help shows.
func ListedCommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

// VerbOf is a command's path without the program.
func VerbOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "cpnode ") }

// AddCommands lists commands under a title of the help, or under cobra's own where that is empty.
func AddCommands(parent *cobra.Command, title string, commands ...*cobra.Command) {
	if title != "" {
		parent.AddGroup(&cobra.Group{ID: title, Title: title})
	}
	for _, c := range commands {
		c.GroupID = title
		if c.Args == nil {
			c.Args = ArgumentsOfUse
		}
	}
	parent.AddCommand(commands...)
}

// Family is a command that only holds others.
func Family(use, short string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: UnknownCommand, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	AddCommands(c, "", commands...)
	return c
}

// UnknownCommand refuses arguments of a command that only holds others.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if known := elsewhere(cmd.Root(), args[0]); known != nil {
		return Usagef("unknown command %q (did you mean %s?)", args[0], AsTyped(known.CommandPath()))
	}
	return Usagef("unknown command %q%s", args[0], spelling.Suggest(args[0], lists.Map(cmd.Commands(), (*cobra.Command).Name)))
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

// ArgumentsOfUse checks the number of arguments by what Use names before its flags: A B, [A], or A...
func ArgumentsOfUse(cmd *cobra.Command, args []string) error {
	named, _, _ := strings.Cut(strings.ReplaceAll(cmd.Use, "[--", "--"), "--")
	several, optional := strings.Contains(named, "..."), strings.Contains(named, "[")
	switch {
	case !several && !optional:
		return Exactly(len(strings.Fields(named))-1, cmd, args)
	case several && len(args) == 0:
		return Usagef("requires at least one argument: %s", cmd.UseLine())
	case !several && len(args) > 1:
		return Usagef("accepts at most one argument, got %d: %s", len(args), cmd.UseLine())
	}
	return nil
}

// Exactly rejects any number of arguments but n.
func Exactly(n int, cmd *cobra.Command, args []string) error {
	if len(args) != n {
		return Usagef("expects %s, got %d: %s", words.Counted(n, "argument"), len(args), cmd.UseLine())
	}
	return nil
}

// FlagError adds the name that was likely meant to pflag's error.
func FlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return Usage(err)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	name, _, _ := strings.Cut(unknown.GetSpecifiedName(), "=")
	namesBrokers := slices.Contains([]string{"b", "bootstrap-server", "brokers"}, name)
	if namesBrokers && slices.Contains(names, "endpoints") && !slices.Contains(names, "bootstrap-server") {
		return Usagef("%w; this command needs a node's HTTP port, not Kafka's: use --endpoints http://HOST:7480", err)
	}
	if near := spelling.Nearest(name, names); near != "" {
		return Usagef("%w (did you mean --%s?)", err, near)
	}
	return Usage(err)
}
