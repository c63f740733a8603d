package inspection

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/replay"
)

// ReplayCommand returns `cpnode replay`.
func ReplayCommand() *cobra.Command {
	var f replay.Options
	c := &cobra.Command{
		Use:   "replay FILE...",
		Short: "Replay recorded operations or a dumped log on a fresh state",
		Long: `Reads JSON lines {"op", "now_ms", "request"} and applies each as a log entry, using
a fresh state for each file. Writes one line per operation: {"response": ...} or
{"error": {"code": ...}}. With --verify it compares with the response or error in
the file instead, and exits 1 at the first difference. A trace from an older version
may need --feature-level, because some responses depend on the feature level.

A log written by cpnode dump --log is applied entry by entry instead; the output is
the index and digest of the state, which must be the same in every version. The last
entries of a log may never have been committed: use --to to exclude them.`,
		Example: `  cpnode replay --verify --feature-level 2 test/testdata/golden/*.jsonl
  cpnode replay --data-dir cpnode-data captured.jsonl
  cpnode replay log.jsonl --to 5120 --digest 6f1c0a4a2a8c5d0be3f1f2f5b5b0a7de
  cpnode replay log.jsonl --from backup.cpnode`,
	}
	c.Flags().BoolVar(&f.Verify, "verify", false, "compare with the responses in the file")
	c.Flags().StringVar(&f.DataDir, "data-dir", "", "start from a copy of the state in this stopped node's data directory")
	c.Flags().Uint64Var(&f.FeatureLevel, "feature-level", 0, "start at this feature level; 0 = "+
		"the level of --data-dir, or else of this version")
	c.Flags().StringVar(&f.Log.From, "from", "", "dumped log: start from the state in this backup or stopped node's data directory")
	c.Flags().Uint64Var(&f.Log.To, "to", 0, "dumped log: stop after this index; 0 = apply all")
	c.Flags().StringVar(&f.Log.Digest, "digest", "", "dumped log: exit 1 unless the result has this digest")
	c.RunE = func(cmd *cobra.Command, files []string) error {
		for _, file := range files {
			if err := replay.File(cmd.Context(), file, f, cmd.OutOrStdout()); err != nil {
				return err
			}
		}
		return nil
	}
	return c
}
