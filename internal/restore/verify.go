package restore

import (
	"context"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// Verification is the result of a trial restore, and the output of `cpnode archive verify -o json`.
type Verification struct {
	Clean   bool          `json:"clean"`
	Point   archive.Point `json:"reached"`
	State   store.Report  `json:"state"`
	Objects Objects       `json:"objects"`
}

// Verify replays an archive in a temporary directory, checks the state, and looks up its objects. The program must
// call store.ChildMain.
func Verify(ctx context.Context, from archive.Source) (v Verification, err error) {
	dir, err := os.MkdirTemp("", "cpnode-verify-")
	if err != nil {
		return v, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, datadir.StateFile)
	if v.Point, err = archive.Replay(ctx, from, path); err != nil {
		return v, err
	}
	if v.State, err = store.CheckInChild(ctx, path); err != nil {
		return v, err
	}
	v.Objects = CheckObjects(ctx, dir, from.Objects, nil)
	v.Clean = v.State.Err() == nil && v.Objects.Complete()
	return v, nil
}
