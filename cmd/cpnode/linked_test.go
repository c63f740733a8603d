package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// maxLinkedPackages leaves room for some new packages of our own, but not for a cloud's whole SDK.
const maxLinkedPackages = 950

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
	require.LessOrEqual(t, len(packages), maxLinkedPackages, "see what a new import brings with: go list -deps PACKAGE")
}
