// Package version is `cpnode version`, and the flag --version.
package version

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// versions is the output of `cpnode version -o json`.
type versions struct {
	Version      string `json:"version"`
	Go           string `json:"go"`
	Platform     string `json:"platform"`
	FeatureLevel int    `json:"feature_level"`
	StateLayout  int    `json:"state_layout"`
	Commit       string `json:"commit,omitempty"`
}

// AddFlag gives the root command --version. Cobra's own flag needs a template for this text, and a program that can
// execute templates keeps every exported method that it links, which would add several MB to the binary.
func AddFlag(root *cobra.Command) {
	wanted := root.Flags().BoolP("version", "v", false, "version for cpnode")
	checkArgs := root.Args
	run := root.RunE
	root.Args = func(cmd *cobra.Command, args []string) error {
		if *wanted {
			return nil
		}
		return checkArgs(cmd, args)
	}
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if !*wanted {
			return run(cmd, args)
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "cpnode", release.Version())
		return err
	}
}

// Command returns `cpnode version`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  cpnode version -o json",
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		v := versions{release.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH,
			ops.FeatureLevel, store.SchemaVersion, release.Commit()}
		return format.Print(cmd, v, func(p *output.Printer) {
			p.Linef("cpnode %s (%s, %s)", v.Version, v.Go, v.Platform)
			p.Linef("feature level %d, state layout %d", v.FeatureLevel, v.StateLayout)
			if v.Commit != "" {
				p.Line("commit " + v.Commit)
			}
		})
	}
	return c
}
