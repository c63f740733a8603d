package recovery

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// extraOffsets is the value of --extra-offsets.
type extraOffsets int64

func addExtraOffsetsFlag(c *cobra.Command) *extraOffsets {
	extra := new(extraOffsets)
	c.Flags().Var(extra, "extra-offsets", "add this to each partition's offset gap")
	return extra
}

// Set implements pflag.Value.
func (e *extraOffsets) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > datadir.MaxExtraOffsets {
		return fmt.Errorf("must be a number from 0 to %d", int64(datadir.MaxExtraOffsets))
	}
	*e = extraOffsets(n)
	return nil
}

// String implements pflag.Value.
func (e *extraOffsets) String() string { return strconv.FormatInt(int64(*e), 10) }

// Type implements pflag.Value.
func (*extraOffsets) Type() string { return "int" }

// gapOptions returns the offset gaps for a backup file or a recovery. The gaps consider the archives if the object store could be opened.
func gapOptions(cmd *cobra.Command, extra extraOffsets, objects objectstore.Store, openErr error) datadir.GapOptions {
	options := datadir.GapOptions{ExtraOffsets: int64(extra)}
	if openErr != nil {
		return options
	}
	finder := archive.EndFinder{Objects: objects, Notice: func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), output.Printable(text)) }}
	options.FindEnds = func(state *store.Store, workDir string, ends *datadir.KnownEnds) error {
		return finder.Find(cmd.Context(), state, workDir, ends)
	}
	return options
}
