package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// LogOptions say how a dumped log is replayed.
type LogOptions struct {
	From   string // the initial state, a backup or a data directory; empty means an empty state
	To     uint64 // the last index to apply; 0 means all
	Digest string // the expected digest; empty means any
}

// logResult is the state that a dumped log led to.
type logResult struct {
	store.Meta
	entries       int  // passed to the state machine
	secretsHidden bool // in at least one of them
}

// replayBatch is how many entries share a transaction, as on a node.
const replayBatch = 256

// run applies the entries after the header to a temporary state, as a node would.
func (r *LogOptions) run(ctx context.Context, header LogHeader, lines *lineReader) (result logResult, err error) {
	if header.Format != DumpFormat {
		return result, fmt.Errorf("the dump has format %d, but this release reads format %d", header.Format, DumpFormat)
	}
	dir, err := os.MkdirTemp("", "cpnode-replay-")
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "state.db")
	if err := r.copyInitialState(path); err != nil {
		return result, err
	}
	state, err := store.Open(path, store.Options{Sync: store.SyncNever})
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	machine, err := fsm.New(state, fsm.Owner{Stopped: func(error) {}, NoSpace: func(error) bool { return false }})
	if err != nil {
		return result, err
	}
	if err := r.checkStart(header, machine.Applied()); err != nil {
		return result, err
	}
	if result.entries, err = r.apply(ctx, machine, header, lines); err != nil {
		return result, err
	}
	result.secretsHidden = lines.secretsHidden
	return result, state.View(func(tx *store.ReadTx) error {
		result.Meta = tx.Meta()
		return nil
	})
}

// copyInitialState writes the state that From names to path.
func (r *LogOptions) copyInitialState(path string) error {
	if r.From == "" {
		return nil
	}
	info, err := os.Stat(r.From)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return raftnode.CopyState(r.From, path)
	}
	from, err := os.Open(r.From)
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // it was only read
	if _, err := store.Extract(from, path); err != nil {
		return fmt.Errorf("%s: %w", r.From, err)
	}
	return nil
}

// checkStart rejects a log that starts after the end of the initial state.
func (r *LogOptions) checkStart(header LogHeader, applied uint64) error {
	switch {
	case header.FirstIndex == 0:
		return errors.New("the dumped log has no entries")
	case header.FirstIndex <= applied+1:
		return nil
	case r.From == "":
		return fmt.Errorf("the log begins at %d, and earlier entries are in a snapshot: pass a state that contains them with --from",
			header.FirstIndex)
	default:
		return fmt.Errorf("the log begins at %d, the state of %s ends at %d: entries between them are missing",
			header.FirstIndex, r.From, applied)
	}
}

// apply passes the entries to the state machine, and returns their number.
func (r *LogOptions) apply(ctx context.Context, machine *fsm.FSM, header LogHeader, lines *lineReader) (seen int, err error) {
	var batch []*raft.Log
	next := header.FirstIndex
	flush := func() error {
		for _, a := range machine.ApplyBatch(batch) {
			if applied := a.(fsm.Result); applied.Err != nil && !errors.Is(applied.Err, fsm.ErrApplied) {
				return applied.Err
			}
		}
		seen, batch = seen+len(batch), batch[:0]
		return ctx.Err()
	}
	for lines.next() && (r.To == 0 || next <= r.To) {
		entry, err := lines.entry(next)
		if err != nil {
			return seen, lines.at(err)
		}
		next++
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration { // what a state machine sees
			batch = append(batch, entry)
		}
		if len(batch) == replayBatch {
			if err := flush(); err != nil {
				return seen, err
			}
		}
	}
	if err := lines.err(); err != nil {
		return seen, err
	}
	if last := min(header.LastIndex, next-1); r.To == 0 && last < header.LastIndex {
		return seen, fmt.Errorf("the dump is truncated: it ends at entry %d of %d", last, header.LastIndex)
	}
	if len(batch) == 0 {
		return seen, nil
	}
	return seen, flush()
}

// report prints the result, and fails if the digest is not the expected one.
func (r *LogOptions) report(file string, result logResult, w io.Writer) error {
	got := result.Digest.String()
	if _, err := fmt.Fprintf(w, "%s: %d entries, index %d (term %d), digest %s\n",
		file, result.entries, result.AppliedIndex, result.AppliedTerm, got); err != nil {
		return err
	}
	if result.secretsHidden {
		fmt.Fprintf(w, "%s: was dumped without --with-secrets, so this digest is not the cluster's\n", file)
	}
	if r.Digest != "" && !strings.EqualFold(r.Digest, got) {
		return fmt.Errorf("%s: the digest is %s, not %s", file, got, r.Digest)
	}
	return nil
}
