package restore

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// Verification is the result of a trial restore, and the output of `cpnode archive verify -o json`.
type Verification struct {
	Clean   bool          `json:"clean"`
	Point   archive.Point `json:"reached"`
	State   store.Report  `json:"state"`
	Objects Objects       `json:"objects"`
	Tables  Tables        `json:"tables,omitzero"`
	// Loss is set if objects are missing, and names the newest state that has all of its own.
	Loss *archive.Loss `json:"loss,omitempty"`
	// Damage has the first objects and files of tables that are not sound, and Damaged counts them all.
	Damage  []api.Damage `json:"damage,omitempty"`
	Damaged int64        `json:"damaged,omitempty"`
	// TableFiles counts those that were looked up. ReadObjects and ReadBytes are what was read whole of them and of the objects.
	TableFiles  int64 `json:"table_files,omitempty"`
	ReadObjects int64 `json:"read_objects,omitempty"`
	ReadBytes   int64 `json:"read_bytes,omitempty"`
	// Fork says that two copies of the cluster have run, so that the archive may lack acknowledged records.
	Fork string `json:"fork,omitempty"`
}

// verifyAttempts bounds the verifications whose state leaves the window before its objects are looked up.
const verifyAttempts = 3

// Verify replays an archive in a temporary directory, checks the state, and looks up its objects. An object that a
// running owner has rightly deleted meanwhile is no finding. The program must call store.ChildMain.
func Verify(ctx context.Context, from archive.Source) (Verification, error) {
	return VerifyData(ctx, from, TableStores{Objects: from.Objects}, Reading{})
}

// Reading says which objects and files of tables a verification reads, and compares with their checksums.
type Reading struct {
	// Share is from 0 to 1. Each verification chooses others.
	Share float64
	// Progress, if set, is called concurrently with the objects and files that were examined so far.
	Progress func(examined int64)
}

// VerifyData is Verify for a cluster whose tables may be in a store of their own, and can also read the objects.
func VerifyData(ctx context.Context, from archive.Source, stores TableStores, reading Reading) (Verification, error) {
	for range verifyAttempts {
		v, err := verifyOnce(ctx, from, stores, reading)
		hasDamage := v.Damaged > 0 || v.Tables.hasDamage()
		if err != nil || !hasDamage || v.State.Err() != nil {
			return v, err
		}
		// The owner puts the floor before it deletes, so this listing shows every floor that explains a missing object.
		if inWindow, err := archive.InWindow(ctx, from.Objects, v.Point); inWindow || err != nil {
			return v, err
		}
	}
	return Verification{}, archive.ErrOutOfWindow
}

func verifyOnce(ctx context.Context, from archive.Source, stores TableStores, reading Reading) (v Verification, err error) {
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
	v.Tables = CheckTables(ctx, dir, stores)
	v.Objects = CountObjects(dir)
	if v.State.Err() != nil { // nothing else may be read from such a state
		v.Objects = CheckObjects(ctx, dir, from.Objects, nil)
	} else if err := v.examine(ctx, path, walk.Place{Objects: from.Objects, OwnTables: stores.Own}, reading); err != nil {
		v.Objects.Checked = false
		v.Objects.Problem = err.Error()
	}
	if v.Objects.Missing > 0 && v.State.Err() == nil {
		v.Loss, err = archive.FindLoss(ctx, from.Objects, v.Point, path)
		if err != nil && !errors.Is(err, archive.ErrOutOfWindow) { // the caller starts again after that
			return v, err
		}
	}
	if v.Fork, err = archive.DescribeFork(ctx, from.Objects, v.Point.ClusterID); err != nil {
		return v, err
	}
	hasAllData := v.Objects.Complete() && v.Tables.Complete() && v.Damaged == 0
	v.Clean = v.State.Err() == nil && hasAllData && v.Fork == ""
	return v, nil
}
