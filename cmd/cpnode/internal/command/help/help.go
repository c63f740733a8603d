// Package help writes the short and the complete help of every command, and the man pages.
package help

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
)

const (
	// helpColumns is how wide help is: a terminal that nobody has widened.
	helpColumns = 80
	helpAllFlag = "help-all"
	// AdvancedGroup holds the commands that the short help only names.
	AdvancedGroup = "Advanced, for embedders and for inspecting files:"
)

// Add gives all commands a short --help, and a complete --help-all.
func Add(root *cobra.Command) {
	flags := root.PersistentFlags()
	help := flags.BoolP("help", "h", false, "show the common flags")
	flags.BoolFunc(helpAllFlag, "show every flag and command", func(text string) (err error) {
		*help, err = strconv.ParseBool(text)
		return err
	})
	root.SetUsageFunc(func(c *cobra.Command) error {
		_, err := fmt.Fprint(c.OutOrStderr(), usage(c, flags.Changed(helpAllFlag)))
		return err
	})
}

// usage is the help below a command's description, in cobra's layout.
func usage(c *cobra.Command, complete bool) string {
	sections := []string{"Usage:\n  " + c.UseLine()}
	if c.HasAvailableSubCommands() {
		sections[0] += "\n  " + c.CommandPath() + " [command]"
	}
	if len(c.Aliases) > 0 {
		sections = append(sections, "Aliases:\n  "+c.NameAndAliases())
	}
	if c.HasExample() {
		sections = append(sections, "Examples:\n"+c.Example)
	}
	sections = append(sections, commandSections(c, complete)...)
	if complete {
		sections = append(sections, "Flags:\n"+strings.TrimRight(config.FlagHelp(c.Flags(), helpColumns), " \n"))
	} else {
		sections = append(sections, shortFlagSections(c)...)
	}
	if c.HasAvailableSubCommands() {
		sections = append(sections, fmt.Sprintf(`Use "%s [command] --help" for more information about a command.`, c.CommandPath()))
	}
	return strings.Join(sections, "\n\n") + "\n"
}

func commandSections(c *cobra.Command, complete bool) (sections []string) {
	ungrouped := &cobra.Group{Title: "Available Commands:"}
	if len(c.Groups()) > 0 {
		ungrouped.Title = "Additional Commands:"
	}
	for _, group := range append(slices.Clone(c.Groups()), ungrouped) {
		var names, lines []string
		for _, sub := range c.Commands() {
			if sub.GroupID == group.ID && (sub.IsAvailableCommand() || sub.Name() == "help") {
				names = append(names, sub.Name())
				lines = append(lines, fmt.Sprintf("  %-*s %s", sub.NamePadding(), sub.Name(), sub.Short))
			}
		}
		onlyNames := group.ID == AdvancedGroup || group.Title == "Additional Commands:"
		switch {
		case len(names) == 0:
		case onlyNames && !complete:
			sections = append(sections, group.Title+"\n  "+strings.Join(names, ", "))
		default:
			sections = append(sections, group.Title+"\n"+strings.Join(lines, "\n"))
		}
	}
	return sections
}

// shortFlagSections lists the common flags, and says where the others are.
func shortFlagSections(c *cobra.Command) (sections []string) {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	connects, omitted := false, !c.HasParent()
	c.Flags().VisitAll(func(f *pflag.Flag) {
		_, isConnection := f.Annotations[cli.ConnectionAnnotation]
		switch {
		case f.Hidden || f.Name == "help" || f.Name == helpAllFlag:
		case isCommonFlag(c, f):
			shown.AddFlag(config.Brief(f))
		case isConnection && f.Name == "profile":
			connects = true
		default:
			omitted = true
		}
	})
	if shown.HasFlags() && c.HasParent() {
		sections = append(sections, "Flags:\n"+strings.TrimRight(config.Usages(shown, helpColumns), " \n"))
	}
	if connects {
		return append(sections, "The command connects to "+connection.DefaultEndpoint+", or to --endpoints or --profile.\n"+
			"--help-all lists every flag, including the TLS and authentication flags.")
	}
	if omitted {
		return append(sections, "--help-all lists every flag and command.")
	}
	return sections
}

func isCommonFlag(c *cobra.Command, f *pflag.Flag) bool {
	if chosen := c.Annotations[cli.CommonFlagsAnnotation]; chosen != "" {
		return slices.Contains(strings.Fields(chosen), f.Name)
	}
	_, isConnection := f.Annotations[cli.ConnectionAnnotation]
	return f.Name == "object.store.url" || (!isConnection && !config.IsKeyFlag(f))
}
