package main

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
)

// eachListedCommand visits the commands that the help lists, with the arguments that name them.
func eachListedCommand(c *cobra.Command, path []string, visit func(c *cobra.Command, path []string)) {
	visit(c, path)
	for _, sub := range cli.ListedCommands(c) {
		eachListedCommand(sub, append(slices.Clone(path), sub.Name()), visit)
	}
}

func TestHelpIsShortAndHasExamples(t *testing.T) {
	t.Parallel()
	const maxLines = 62
	eachListedCommand(rootCommand(), nil, func(c *cobra.Command, path []string) {
		help := mustRun(t, append(path, "--help")...)
		require.LessOrEqual(t, strings.Count(help, "\n"), maxLines, "%v:\n%s", path, help)
		if !c.HasSubCommands() {
			require.Contains(t, help, "Examples:", "%v", path)
		}
		for name := range strings.FieldsSeq(c.Annotations[cli.CommonFlagsAnnotation]) {
			require.Contains(t, help, " --"+name+" ", "%v", path)
		}
	})
}

func TestHelpAllHasEveryFlagAndCommand(t *testing.T) {
	t.Parallel()
	eachListedCommand(rootCommand(), nil, func(c *cobra.Command, path []string) {
		help := mustRun(t, append(path, "--help-all")...)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			require.True(t, f.Hidden || strings.Contains(help, " --"+f.Name+" "), "%v lacks --%s", path, f.Name)
		})
		for _, sub := range cli.ListedCommands(c) {
			require.Regexp(t, "\n  "+sub.Name()+" +[A-Z]", help)
		}
	})
}

func TestDevLogsRoutineMessagesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for flag, logs := range map[string]bool{"--ephemeral": false, "--log-level=info": true, "--log-format=json": true} {
		ctx, stop := context.WithCancel(t.Context())
		var log bytes.Buffer
		args := []string{"dev", "--ephemeral", "--http-addr=127.0.0.1:0", "--kafka.listen.addr=", flag}
		require.Equal(t, exitOK, run(ctx, args, strings.NewReader(""), &listening{onWrite: stop}, &log))
		require.Equal(t, logs, strings.Contains(log.String(), "INFO"), "%s: %s", flag, &log)
	}
}
