package main

import (
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/replay"
)

func replayCommand() *cobra.Command {
	var f replay.Options
	c := &cobra.Command{
		Use:   "replay FILE...",
		Short: "Run recorded operations, or a dumped log, on a fresh state",
		Long: `Reads JSON lines {"op", "now_ms", "request"} and runs each through a log entry on a
state of its own, each file on a fresh one. Writes one line each: {"response": ...}
or {"error": {"code": ...}}. With --verify it compares with the response or error in
the file instead, and exits 1 at the first difference. A trace of an older release
may need --feature-level: some answers changed with it.

A log that cpnode dump --log wrote is applied entry by entry instead; what comes out
is the index and the digest of the state, which every release must come to alike.
The last entries of a log may never have been committed: --to leaves them out.`,
		Example: `  cpnode replay --verify --feature-level 2 testdata/golden/*.jsonl
  cpnode replay --data-dir cpnode-data captured.jsonl
  cpnode replay log.jsonl --to 5120 --digest 6f1c0a4a2a8c5d0be3f1f2f5b5b0a7de
  cpnode replay log.jsonl --from backup.cpnode`,
	}
	c.Flags().BoolVar(&f.Verify, "verify", false, "compare with the answers in the file")
	c.Flags().StringVar(&f.DataDir, "data-dir", "", "begin with a copy of the state in this directory of a stopped node")
	c.Flags().Uint64Var(&f.FeatureLevel, "feature-level", 0, "begin at this feature level; 0 = that of --data-dir, or else of this release")
	c.Flags().StringVar(&f.Log.From, "from", "", "dumped log: begin with the state of this backup, or of this stopped node's directory")
	c.Flags().Uint64Var(&f.Log.To, "to", 0, "dumped log: apply no entry after this index; 0 = all")
	c.Flags().StringVar(&f.Log.Digest, "digest", "", "dumped log: exit 1 unless this digest comes out")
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
