package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// packagedAs is the version of the packages, which tools/release/build gives to the linker.
var packagedAs string

// packagedFrom is their commit. A release has no stamp of the go command, which would differ between clones.
var packagedFrom string

// sourceVersion is the version of this source tree. tools/release/version reads it.
const sourceVersion = "0.6.0-dev"

// release is the version that this binary was built as.
func release() string { return cmp.Or(packagedAs, sourceVersion) }

// commit is the one that this binary was built from, empty where the go command did not know it.
func commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value[:min(12, len(s.Value))]
			}
		}
	}
	return packagedFrom
}

// versions is the output of `cpnode version -o json`.
type versions struct {
	Version      string `json:"version"`
	Go           string `json:"go"`
	Platform     string `json:"platform"`
	FeatureLevel int    `json:"feature_level"`
	StateLayout  int    `json:"state_layout"`
	Commit       string `json:"commit,omitempty"`
}

// addReleaseFlag gives the root command --version. Cobra's own flag needs a template for this text, and a program that can
// execute templates keeps every exported method that it links, which would add several MB to the binary.
func addReleaseFlag(root *cobra.Command) {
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
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "cpnode", release())
		return err
	}
}

func versionCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  cpnode version -o json",
	}
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		v := versions{release(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, ops.FeatureLevel, store.SchemaVersion, commit()}
		return output.print(cmd, v, func(p *printer) {
			p.linef("cpnode %s (%s, %s)", v.Version, v.Go, v.Platform)
			p.linef("feature level %d, state layout %d", v.FeatureLevel, v.StateLayout)
			if v.Commit != "" {
				p.line("commit " + v.Commit)
			}
		})
	}
	return c
}
