// Package replay runs recorded operations, or a dumped Raft log, on a temporary state.
//
// A trace is a file of JSON lines, one [Record] each. Every operation goes through an encoded log entry, as on a
// node, so a trace shows that a release answers as the one that recorded it. A dumped log begins with a [LogHeader];
// replaying it gives the index and digest of the resulting state.
package replay

import (
	"context"
	"fmt"
	"io"
	"os"
)

// Options say what to start from and what to verify.
type Options struct {
	// Verify compares each result of a trace with the recorded one, instead of writing it.
	Verify bool
	// DataDir is a stopped node's directory, on a copy of whose state a trace runs; empty means an empty state.
	DataDir string
	// FeatureLevel is the level at which a trace runs; 0 means that of DataDir, or else of this release.
	FeatureLevel uint64
	// Log applies to dumped logs.
	Log LogOptions
}

// File replays a trace or a dumped log, as its first line tells, and writes the results to w.
func File(ctx context.Context, file string, o Options, w io.Writer) error {
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // it was only read
	lines := newLineReader(file, in)
	lines.next()
	header, err := lines.header()
	if err != nil {
		return err
	}
	switch header.Dump {
	case "":
		return replayTrace(lines, o, w)
	case DumpOfLog:
		result, err := o.Log.run(ctx, header, lines)
		if err != nil {
			return err
		}
		return o.Log.report(file, result, w)
	default:
		return fmt.Errorf("%s: is a dumped %s; replay needs a dumped log or recorded operations", file, header.Dump)
	}
}
