package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

// helpColumns is how wide help is: a terminal that nobody has widened.
const helpColumns = 80

func init() { // cobra keeps such functions for the whole program
	cobra.AddTemplateFunc("flagUsages", func(flags *pflag.FlagSet) string { return config.FlagHelp(flags, helpColumns) })
}

// usageTemplate is cobra's, with flags in groups and within the columns.
func usageTemplate(root *cobra.Command) string {
	return strings.NewReplacer(".LocalFlags.FlagUsages", "flagUsages .LocalFlags",
		".InheritedFlags.FlagUsages", "flagUsages .InheritedFlags").Replace(root.UsageTemplate())
}
