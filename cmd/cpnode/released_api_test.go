//go:build long

// This test type-checks the public packages. It has the build tag, so that the short tests need not compile go/types.

package main

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/releases"
	"github.com/cpnode/cpnode/test/framework/releases/goapi"
)

var (
	// privatePackage matches what programs cannot import, and the tools and test support of this repository.
	privatePackage = regexp.MustCompile(`(^|/)(internal|cmd|examples|bench|jepsen|test|storetest|s3server|s3sim|s3test)(/|$)`)
	// risingValue is the value of a constant that each release may raise.
	risingValue = regexp.MustCompile(`^(pkg ops, const (Newest)?FeatureLevel .*) = \d+$`)
)

func TestReleasedGoAPI(t *testing.T) {
	t.Parallel()
	public := func(path string) bool { return !privatePackage.MatchString(path) }
	found, err := goapi.Read(releases.Root(t), "github.com/cpnode/cpnode", public)
	require.NoError(t, err)
	var lines []string
	for _, line := range found.Lines {
		lines = append(lines, risingValue.ReplaceAllString(line, "$1"))
	}
	releases.List{
		File: "go.txt", Lines: lines, Respell: found.Respell,
		Cure: "Restore the declaration, and give the new one another name. A type that moves leaves an alias. " +
			"An interface cannot gain a method: declare a new interface. A comparable struct cannot gain a slice, map or function.",
	}.Check(t)
}
