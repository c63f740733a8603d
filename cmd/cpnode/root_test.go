package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// Under a wrong name a command would still work, but only after all others were built.
func TestCommandsAreListedUnderTheirNames(t *testing.T) {
	t.Parallel()
	for _, listed := range helpGroups {
		for _, c := range listed.commands {
			require.Equal(t, c.name, c.build().Name())
		}
	}
}

func TestOnlyTheNamedFamilyIsBuilt(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"version", "serve --node-id a", "topic list -o json", "acl remove --help"} {
		require.Len(t, rootFor(strings.Fields(line)).Commands(), 1, line)
	}
	require.Len(t, rootFor([]string{"man", "pages"}).Commands(), len(rootCommand().Commands()))
}

func TestCommandLinesBehaveAsWithAllCommands(t *testing.T) {
	t.Parallel()
	outcome := func(root *cobra.Command, args []string) result {
		var stdout, stderr bytes.Buffer
		code := execute(t.Context(), root, args, strings.NewReader(""), &stdout, &stderr)
		return result{code, stdout.String(), stderr.String()}
	}
	for line, says := range map[string]string{
		"":                          "Manage a cluster:",
		"--help-all":                "Advanced",
		"--version":                 "cpnode ",
		"-o json version":           `"state_layout"`,
		"--help-all topic list":     "--endpoints",
		"version -o json":           `"state_layout"`,
		"help":                      "Manage a cluster:",
		"help topic list":           "cpnode topic list",
		"topic":                     "Available Commands:",
		"topic -o json list --help": "cpnode topic list",
		"topic list --help-all":     "--endpoints",
		"topic list --endpoint x":   "did you mean --endpoints?",
		"acl remove --help":         "Aliases:",
		"topik list":                "did you mean topic?",
		"topic lst":                 "did you mean list?",
		"group topics":              "topic list?",
		"serve extra":               "expects 0 arguments",
		"__complete to":             "token",
		"__complete topic cr":       "create",
		"completion bash":           "__start_cpnode",
	} {
		args := append([]string{}, strings.Fields(line)...) // for nil, cobra would take the arguments of this process
		got := outcome(rootFor(args), args)
		require.Equal(t, outcome(rootCommand(), args), got, line)
		require.Contains(t, got.stdout+got.stderr, says, line)
	}
}

func BenchmarkRoot(b *testing.B) {
	for _, line := range []string{"help", "topic list", "serve", "version"} {
		b.Run(line, func(b *testing.B) {
			for b.Loop() {
				rootFor(strings.Fields(line))
			}
		})
	}
}
