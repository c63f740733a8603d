// Package remedy prints the notices of plans with the flags and commands that resolve them.
package remedy

import (
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

var remedies = review.Remedies{
	review.NameInTrash: "`cpnode topic undelete %s --name NAME` restores them, with the permission alter on the cluster",
	review.NameTaken:   "--name restores this one under another name",

	review.DeadLetterTopicMissing:  "run `cpnode topic create %s --config " + topicconfig.DeadLetterEnable.Name + "=true`",
	review.DeadLetterTopicDisabled: "run `cpnode topic alter %s --config " + topicconfig.DeadLetterEnable.Name + "=true`",
	review.DeadLetterTopicInTrash:  "run `cpnode topic undelete %s`",
	review.GroupTypeUnclear:        "choose with --share or --share=false",
	review.NoOffsets:               "use --topic with --to",
	review.OffsetsInTrash:          "after `cpnode topic undelete`, copy them with --topic",

	review.BatchTooLarge:   "raise that, or try another --compression",
	review.OriginalDiffers: "--copy resends the copy instead",
	review.OriginalIsNewer: "if the old topic is in the trash, restore it with `cpnode topic undelete --name`, " +
		"and resend from there with --to",

	review.AccessOff: "run `cpnode access on`",
}

// declarationRemedies replace the remedies whose commands a declaration would contradict.
var declarationRemedies = review.Remedies{
	review.DeadLetterTopicInTrash:  "declare it, and use --if-deleted restore",
	review.DeadLetterTopicMissing:  "declare it with " + topicconfig.DeadLetterEnable.Name + ": true",
	review.DeadLetterTopicDisabled: "declare it with " + topicconfig.DeadLetterEnable.Name + ": true",
}

// Explain returns the message of an error, with the remedy if it has one.
func Explain(err error) string {
	message := err.Error()
	advice := strings.TrimPrefix(remedies.Explain(err), message)
	return message + strings.ReplaceAll(advice, "`cpnode ", "`"+cli.Program+" ")
}

// Warn prints each notice as a warning.
func Warn(cmd *cobra.Command, notices []review.Notice) {
	output.WarnOfEach(cmd, remedies.ExplainEach(notices))
}

// WarnOfDeclaration is Warn for the changes of `cpnode apply`.
func WarnOfDeclaration(cmd *cobra.Command, notices []review.Notice) {
	all := maps.Clone(remedies)
	maps.Copy(all, declarationRemedies)
	output.WarnOfEach(cmd, all.ExplainEach(notices))
}
