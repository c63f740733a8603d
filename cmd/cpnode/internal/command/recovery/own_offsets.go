package recovery

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// reusedOffsets is the risk of every restore and recovery. A stored offset has no leader epoch, so no client detects the truncation.
const reusedOffsets = "new records reuse the offsets of lost records, so applications that store their own offsets (Flink, " +
	"Spark, some sink connectors) can skip new records without an error. Stop those applications now. "

// warnOfOwnOffsets warns about applications that store their own offsets, and names the command that prints where they must resume.
func warnOfOwnOffsets(cmd *cobra.Command) {
	output.Warn(cmd, reusedOffsets+"Restart them at no later offsets than `"+cli.Program+" topic restored-offsets` prints.")
}
