package help

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/release"
)

// ManCommand does without cobra's generator, which takes help for Markdown and so loses the stars of PREFIX*.
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write a man page for each command into a directory",
		Hidden: true,
		RunE:   func(cmd *cobra.Command, args []string) error { return writeManPages(args[0], cmd.Root()) },
	}
}

func writeManPages(dir string, c *cobra.Command) error {
	for _, sub := range cli.ListedCommands(c) {
		if err := writeManPages(dir, sub); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(c)+".1"), []byte(manPage(c)), 0o644)
}

func manName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func manPage(c *cobra.Command) string {
	var page, commands strings.Builder
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&page, ".SH %s\n%s\n", title, strings.TrimSpace(body))
		}
	}
	for _, sub := range cli.ListedCommands(c) {
		fmt.Fprintf(&commands, ".TP\n.BR %s (1)\n%s\n", Roff(manName(sub)), Roff(sub.Short))
	}
	fmt.Fprintf(&page, ".TH %s 1 \"\" \"cpnode %s\"\n.nh\n.ad l\n", strings.ToUpper(manName(c)), release.Version())
	section("NAME", Roff(manName(c)+" - "+c.Short))
	section("SYNOPSIS", Roff(c.UseLine()))
	section("DESCRIPTION", Roff(cmp.Or(c.Long, c.Short+".")))
	section("COMMANDS", commands.String())
	section("OPTIONS", manOptions(c.LocalFlags()))
	if c.Example != "" {
		section("EXAMPLES", ".nf\n"+Roff(c.Example)+"\n.fi")
	}
	if c.HasParent() {
		section("SEE ALSO", ".BR "+Roff(manName(c.Parent()))+" (1)")
	}
	return page.String()
}

func manOptions(flags *pflag.FlagSet) string {
	var options strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value, usage := pflag.UnquoteUsage(f)
		if !slices.Contains([]string{"", "false", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(&options, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", Roff(name), Roff(value), Roff(usage))
	})
	return options.String()
}

// Roff is text that man shows as it is, so that it can be pasted.
func Roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "\n.", "\n\\&.").Replace("\n" + text)[1:]
}
