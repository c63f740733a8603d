package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

// State takes a backup of a running cluster, for its index and digest. The backup holds the entry at minIndex: it comes
// from any node, and one that has just restarted is seconds behind the cluster.
func State(ctx context.Context, client *api.Client, minIndex uint64) (store.Report, error) {
	var stream bytes.Buffer
	if _, err := client.BackupSince(ctx, minIndex, &stream, nil); err != nil {
		return store.Report{}, err
	}
	dir, err := os.MkdirTemp("", "state-")
	if err != nil {
		return store.Report{}, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "state.db")
	if _, err := store.Extract(&stream, path); err != nil {
		return store.Report{}, err
	}
	return store.Check(path)
}

// RunWorker runs one cycle of a worker on the leader.
func RunWorker(ctx context.Context, client *api.Client, worker string) error {
	answer, err := client.RunWorker(ctx, &api.RunWorkerRequest{Worker: worker})
	if err == nil && answer.Error != ops.None {
		err = errors.New(answer.Message)
	}
	return err
}

// VerifyArchive runs `cpnode archive verify`. Findings are in the result; an error means that nothing was replayed.
func VerifyArchive(ctx context.Context, binary string, flags ...string) (v restore.Verification, err error) {
	return v, RunJSON(ctx, &v, binary, slices.Concat([]string{"archive", "verify"}, flags)...)
}

// RunJSON runs a command of cpnode and decodes its output. It fails only if there is none.
func RunJSON(ctx context.Context, result any, binary string, args ...string) error {
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, slices.Concat(args, []string{"-o", "json"})...)
	cmd.Stderr, cmd.SysProcAttr = &said, localcluster.DiesWithUs()
	out, exit := cmd.Output()
	if err := json.Unmarshal(out, result); err != nil {
		return fmt.Errorf("cpnode %s: %w: %s", args[0], cmp.Or(exit, err), bytes.TrimSpace(said.Bytes()))
	}
	return nil
}
