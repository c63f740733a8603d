package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manCommand does without cobra's generator, which takes help for Markdown and so loses the stars of PREFIX*.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write a man page for each command into a directory",
		Hidden: true,
		RunE:   func(cmd *cobra.Command, args []string) error { return writeManPages(args[0], cmd.Root()) },
	}
}

func writeManPages(dir string, c *cobra.Command) error {
	for _, sub := range listedCommands(c) {
		if err := writeManPages(dir, sub); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(c)+".1"), []byte(manPage(c)), 0o644)
}

func listedCommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

func manName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func manPage(c *cobra.Command) string {
	var page, commands strings.Builder
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&page, ".SH %s\n%s\n", title, strings.TrimSpace(body))
		}
	}
	for _, sub := range listedCommands(c) {
		fmt.Fprintf(&commands, ".TP\n.BR %s (1)\n%s\n", roff(manName(sub)), roff(sub.Short))
	}
	fmt.Fprintf(&page, ".TH %s 1 \"\" \"cpnode %s\"\n.nh\n.ad l\n", strings.ToUpper(manName(c)), release())
	section("NAME", roff(manName(c)+" - "+c.Short))
	section("SYNOPSIS", roff(c.UseLine()))
	section("DESCRIPTION", roff(cmp.Or(c.Long, c.Short+".")))
	section("COMMANDS", commands.String())
	section("OPTIONS", manOptions(c.LocalFlags()))
	if c.Example != "" {
		section("EXAMPLES", ".nf\n"+roff(c.Example)+"\n.fi")
	}
	if c.HasParent() {
		section("SEE ALSO", ".BR "+roff(manName(c.Parent()))+" (1)")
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
		fmt.Fprintf(&options, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", roff(name), roff(value), roff(usage))
	})
	return options.String()
}

// roff is text that man shows as it is, so that it can be pasted.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "\n.", "\n\\&.").Replace("\n" + text)[1:]
}
