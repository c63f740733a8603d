package guard

import (
	"bufio"
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

// AddYesFlag gives a command --yes, whose value is for Confirm.
func AddYesFlag(c *cobra.Command) *bool {
	return c.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
}

// Confirm asks the person at the terminal, unless --yes has said it. The question names the cluster.
func Confirm(cmd *cobra.Command, yes bool, question string) error {
	if err := InterruptedBeforeChange(cmd.Context()); err != nil || yes {
		return err
	}
	if cluster := clusterOf(cmd); cluster != "" {
		question = cluster + ": " + question
	}
	question = output.Printable(question)
	if !input.CanPrompt(cmd) {
		return cli.Usagef("%s Cannot prompt for confirmation without a terminal: use --yes", question)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s [y/N] ", question)
	answer, err := input.Await(cmd.Context(), func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	if err := cmp.Or(InterruptedBeforeChange(cmd.Context()), err); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr()) // the question stays on a line of its own
		return err
	}
	if a := strings.ToLower(strings.TrimSpace(answer)); a != "y" && a != "yes" {
		return fmt.Errorf("aborted; nothing was changed")
	}
	return nil
}

// clusterAnnotation is where a command notes what it acts on.
const clusterAnnotation = "cluster"

// NameCluster notes what a command acts on, for its confirmation.
func NameCluster(cmd *cobra.Command, name string) { cli.Annotate(cmd, clusterAnnotation, name) }

// NameClusterAt is NameCluster for a cluster that is known by its addresses.
func NameClusterAt(cmd *cobra.Command, addresses ...string) {
	NameCluster(cmd, "Cluster at "+strings.Join(lists.Map(addresses, safetext.WithoutCredentials), ","))
}

const loginAnnotation = "login"

// NameLogin has the confirmation say whose login a command uses, where that may not be the expected one.
func NameLogin(cmd *cobra.Command, login string) { cli.Annotate(cmd, loginAnnotation, login) }

// clusterOf describes what a command acts on. The profile is part of that, since it may have been selected long ago.
func clusterOf(cmd *cobra.Command) string {
	name := cmd.Annotations[clusterAnnotation]
	if profile := ProfileOf(cmd); profile != "" {
		name += " (profile " + profile + ")"
	}
	if login := cmd.Annotations[loginAnnotation]; login != "" {
		name += ", with " + login
	}
	return name
}

// ProfileAnnotation is where a command notes the profile that it uses.
const ProfileAnnotation = "profile"

// ProfileOf is the name of the profile that a command uses; empty for none.
func ProfileOf(cmd *cobra.Command) string { return cmd.Annotations[ProfileAnnotation] }
