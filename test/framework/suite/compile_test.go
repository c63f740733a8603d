package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Go compiles a package again for each test binary in which one of its dependencies has inner tests. For the packages here, that takes
// several seconds each time.
func TestLargePackagesAreCompiledAgainOnlyForTheirOwnTests(t *testing.T) {
	t.Chdir("../../..")
	list := exec.CommandContext(t.Context(), "go", "list", "-tags=long", "-test", "-deps", "./...")
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	for _, name := range []string{"server", "broker", "api", "raftnode", "ops"} {
		path := "github.com/cpnode/cpnode/" + name
		var binaries []string
		for line := range strings.Lines(string(out)) {
			if binary, found := strings.CutPrefix(line, path+" "); found {
				binaries = append(binaries, strings.TrimSpace(binary))
			}
		}
		assert.Subset(t, []string{"[" + path + ".test]"}, binaries, "see \"Where things go\" in CONTRIBUTING.md")
	}
}
