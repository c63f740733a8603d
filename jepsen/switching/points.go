package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// The points of the protocol at which a run may kill the leader, in order.
const (
	pointAfterBegin     = "after-begin"
	pointBeforeSeal     = "before-seal"
	pointAfterSeal      = "after-seal"
	pointBeforeFlag     = "before-flag"
	pointAfterFlag      = "after-flag"
	pointDuringDeletion = "during-deletion" // the local log start has moved, and no file is gone yet
)

var killPoints = []string{pointAfterBegin, pointBeforeSeal, pointAfterSeal, pointBeforeFlag, pointAfterFlag, pointDuringDeletion}

// pointClassicFetch precedes each fetch of a follower, so that a run can hold it there.
const pointClassicFetch = "classic-fetch"

// points are named locations in a broker at which the controlling run can intervene, through files in a shared
// directory.
type points struct {
	dir    string
	broker int32
}

func (p points) killFile(name string) string { return filepath.Join(p.dir, "kill."+name) }

func (p points) holdFile(name string, broker int32) string {
	return filepath.Join(p.dir, fmt.Sprintf("hold.%s.%d", name, broker))
}

// reach kills this process with SIGKILL if a kill was requested at this point and it is the leader. The first broker
// to remove the file is the one killed.
func (p points) reach(name string, leads bool) {
	if !leads || os.Remove(p.killFile(name)) != nil {
		return
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

// hold waits while this broker is held at the point. It fails only with ctx's error.
func (p points) hold(ctx context.Context, name string) error {
	for {
		if _, err := os.Stat(p.holdFile(name, p.broker)); errors.Is(err, fs.ErrNotExist) {
			return ctx.Err()
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}
