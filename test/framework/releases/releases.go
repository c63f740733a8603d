// Package releases reads and writes test/testdata/releases, which has the data that each release stored, and the documented
// names of the previous release. Tests compare the checkout with them. docs/releasing.md describes the procedure.
package releases

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var adding = flag.String("add-release", "", "add the names and data of this checkout to test/testdata/releases as this version")

var versionPattern = regexp.MustCompile(`^\d+\.\d+\.\d+$`)

// Adding returns the folder of the release that -add-release names, which it creates, or "" without that flag.
func Adding(t *testing.T) string {
	if *adding == "" {
		return ""
	}
	require.Regexp(t, versionPattern, *adding, "-add-release takes a version such as 1.2.3")
	dir := filepath.Join(Dir(t), *adding)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	return dir
}

// Dir returns the path of test/testdata/releases.
func Dir(t *testing.T) string { return filepath.Join(Root(t), "test", "testdata", "releases") }

// Root returns the directory of the module whose tests are running.
func Root(t *testing.T) string {
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(t, dir, filepath.Dir(dir), "no go.mod is above the working directory")
		dir = filepath.Dir(dir)
	}
}
