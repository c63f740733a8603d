package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// maxLinkedPackages bounds the packages of the standard library and of other modules, so that no import adds a cloud's whole SDK
// unnoticed. cpnode's own packages do not count, because splitting one adds no code.
const maxLinkedPackages = 734

// Each linked package adds to the binary's size, to every build, and to what a vulnerability can be in.
func TestLinkedPackagesAreBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs the go command")
	}
	t.Parallel()
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", ".")
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0") // as in a release
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	packages := strings.Fields(string(out))
	require.Contains(t, packages, "github.com/cpnode/cpnode/server")
	foreign := slices.DeleteFunc(packages, func(name string) bool { return strings.HasPrefix(name, "github.com/cpnode/cpnode/") })
	require.LessOrEqual(t, len(foreign), maxLinkedPackages, "see what a new import brings with: go list -deps PACKAGE")
}
