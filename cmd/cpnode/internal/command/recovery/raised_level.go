package recovery

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/ops"
)

// noteRaisedLevel lists what changes because an old state was raised to the lowest feature level that this release serves. from is 0
// if the level has not changed.
func noteRaisedLevel(cmd *cobra.Command, from uint64) {
	if from == 0 {
		return
	}
	raised := ops.FeatureLevelRaised{From: from, To: ops.PreviousFeatureLevel}
	fmt.Fprintf(cmd.ErrOrStderr(), "note: the feature level was raised from %d to %d, which this release requires:\n", raised.From, raised.To)
	for _, effect := range raised.Effects() {
		fmt.Fprintln(cmd.ErrOrStderr(), "  "+effect)
	}
}
