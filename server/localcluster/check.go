package localcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
)

// Checked is the result of `cpnode check` for a node.
type Checked struct {
	Clean        bool
	Digest       string // equal digests at the same index mean equal states
	AppliedIndex uint64
	Batches      int
	Answer       []byte // the full JSON output
}

// Check checks the data directory of a stopped node.
func (c *Cluster) Check(ctx context.Context, n *Node) (Checked, error) {
	return CheckDir(ctx, c.binary, n.Dir)
}

// CheckDir runs `binary check` on a directory. Corruption is reported in the result; an error means that the check
// could not run.
func CheckDir(ctx context.Context, binary, dir string) (Checked, error) {
	answer, exit := exec.CommandContext(ctx, binary, "check", dir, "-o", "json").Output()
	var report struct {
		Clean     bool `json:"clean"`
		Directory struct {
			State struct {
				Digest       string `json:"digest"`
				AppliedIndex uint64 `json:"applied_index"`
				Totals       struct {
					Batches int `json:"batches"`
				} `json:"totals"`
			} `json:"state"`
		} `json:"directory"`
	}
	if err := json.Unmarshal(answer, &report); err != nil {
		var said []byte
		if failed, ok := errors.AsType[*exec.ExitError](exit); ok {
			said = failed.Stderr
		}
		return Checked{}, fmt.Errorf("check %s: %w: %s", dir, errors.Join(err, exit), said)
	}
	state := report.Directory.State
	return Checked{report.Clean, state.Digest, state.AppliedIndex, state.Totals.Batches, answer}, nil
}
