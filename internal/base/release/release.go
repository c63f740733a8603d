// Package release names the version and the commit that this binary was built from.
package release

import (
	"cmp"
	"runtime/debug"
)

// packagedAs is the version of the packages, which tools/release/build gives to the linker.
var packagedAs string

// packagedFrom is their commit. A release has no stamp of the go command, which would differ between clones.
var packagedFrom string

// sourceVersion is the version of this source tree. tools/release/version reads it.
const sourceVersion = "0.9.0-dev"

// Version is the version that this binary was built as.
func Version() string { return cmp.Or(packagedAs, sourceVersion) }

// Commit is the one that this binary was built from, empty where the go command did not know it.
func Commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value[:min(12, len(s.Value))]
			}
		}
	}
	return packagedFrom
}
