package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSumsCountPackagesThatAreNotShown(t *testing.T) {
	var out strings.Builder
	listPackages(&out, []room{
		{name: "large", files: 2, lines: 300, calls: calls{{"a", "b"}: 7, {"b", "a"}: 1}},
		{name: "small", files: 3, lines: 20, calls: calls{{"a", "b"}: 3, {"b", "a"}: 2}},
	}, 1)
	require.Equal(t, []string{"large\t2\t300\t8\t1", "all 2 packages\t5\t320\t13\t3", ""}, strings.Split(out.String(), "\n")[1:])
}
