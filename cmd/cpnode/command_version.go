package main

import (
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// packagedAs is the version of the packages, which tools/release/build gives to the linker.
var packagedAs string

// release is the version that this binary was built from: a tag, or "devel" with
// the commit where the go command knew it.
func release() string {
	if packagedAs != "" {
		return packagedAs
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "devel"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	version := "devel"
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			version += "-" + s.Value[:min(12, len(s.Value))]
		}
	}
	return version
}

// versions is the output of `cpnode version -o json`.
type versions struct {
	Version      string `json:"version"`
	Go           string `json:"go"`
	Platform     string `json:"platform"`
	FeatureLevel int    `json:"feature_level"`
	StateLayout  int    `json:"state_layout"`
}

func versionCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  cpnode version -o json",
	}
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		v := versions{release(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, ops.FeatureLevel, store.SchemaVersion}
		return output.print(cmd, v, func(p *printer) {
			p.linef("cpnode %s (%s, %s)", v.Version, v.Go, v.Platform)
			p.linef("feature level %d, state layout %d", v.FeatureLevel, v.StateLayout)
		})
	}
	return c
}
