package recovery

import (
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/objectstore"
)

// openTableStores takes the result of opening the object store. It makes no request, since most states have no table.
func openTableStores(cmd *cobra.Command, objects objectstore.Store, openErr error) (stores restore.TableStores, closeOwn func()) {
	stores = restore.TableStores{Objects: objects, Err: openErr}
	if openErr != nil {
		return stores, func() {}
	}
	var own *objectstore.Lazy
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err == nil {
		own, err = l.LazyTableStore()
	}
	stores.Err = err
	if own == nil {
		return stores, func() {}
	}
	stores.Own = own
	return stores, func() { _ = own.Close() } // it was only read
}

// checkRestoredTables warns of each table that lacks its metadata. That is no reason to fail, since the topics do not need it.
// It does not repeat the warnings in said.
func checkRestoredTables(cmd *cobra.Command, dir string, objects objectstore.Store, openErr error, said []string) restore.Tables {
	stores, closeOwn := openTableStores(cmd, objects, openErr)
	defer closeOwn()
	found := restore.CheckTables(cmd.Context(), dir, stores)
	for _, line := range tableFindings(found) {
		if !slices.Contains(said, line) {
			output.Warn(cmd, line)
		}
	}
	return found
}

func tableFindings(t restore.Tables) (lines []string) {
	const maxNamed = 100
	if t.Problem != "" {
		return []string{"the tables are NOT CHECKED: " + t.Problem}
	}
	for _, f := range t.Findings[:min(len(t.Findings), maxNamed)] {
		outcome := " is NOT CHECKED: "
		if f.Damaged {
			outcome = " is DAMAGED: "
		}
		lines = append(lines, "table "+f.Name+outcome+f.Reason)
	}
	if more := len(t.Findings) - maxNamed; more > 0 {
		lines = append(lines, "-o json names "+output.Counted(more, "more table"))
	}
	return lines
}

func printTableCount(p *output.Printer, t restore.Tables) {
	if t.Needed > 0 {
		p.Linef("tables: the metadata of %d of %d is intact", t.Needed-len(t.Findings), t.Needed)
	}
}
