package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// BackupCommand returns `cpnode backup`.
func BackupCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the state of a running node to a file",
		Long: `Copies the state of the first reachable endpoint while the node keeps serving. The
backup contains every write acknowledged before it started; with --stale, it contains
whatever state that node has. The backup is verified and synced before it is renamed
to FILE; - writes to standard output. cpnode check FILE verifies a backup, and cpnode
restore creates a new cluster from it.

A backup contains no objects. The cluster holds the objects that the backup refers
to for seven days, or for the time given by --keep, and the command prints until when.
An erasure bound that you have set can shorten the default. A backup with --stale or
--keep 0 has no hold, and merging soon deletes its objects.`,
		Example: `  cpnode backup state.cpnode
  cpnode backup state-$(date +%F).cpnode --keep 30d --endpoints http://10.0.0.2:7480`,
	}
	yes := c.Flags().BoolP("yes", "y", false, "overwrite FILE without confirmation if it exists")
	stale := c.Flags().Bool("stale", false, "back up the node's local state, which may be stale; works without a leader")
	keepText := c.Flags().String("keep", "", "how long to hold the backup's objects, such as 30d; 0 for no hold (default 7d)")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		keep, err := parseKeep(s.Cmd, *keepText, *stale)
		if err != nil {
			return err
		}
		if err := checkBackupTarget(s.Cmd, args[0], *yes); err != nil {
			return err
		}
		var hold api.HoldObjectsResponse
		var index uint64
		if !*stale {
			if hold, index, err = prepareBackup(ctx, s, keep); err != nil {
				return err
			}
		}
		return writeBackup(ctx, s, args[0], index, hold)
	})
}

// checkBackupTarget rejects what a backup must not replace or be written to.
func checkBackupTarget(cmd *cobra.Command, path string, yes bool) error {
	there, err := os.Stat(path)
	switch {
	case path == "-" && output.IsTerminal(cmd.OutOrStdout()):
		return cli.Usagef("-: not writing a binary backup to a terminal; specify a file, or use a pipe: | gzip > state.cpnode.gz")
	case path == "-" || err != nil:
		return nil
	case !there.Mode().IsRegular():
		return cli.Usagef("FILE: %s is not a regular file, and would be replaced by one", path)
	}
	return guard.Confirm(cmd, yes, path+" exists. Overwrite it?")
}

// prepareBackup holds the objects, and returns an index that follows both the hold and every acknowledged write.
func prepareBackup(ctx context.Context, s *connection.Session, keep time.Duration) (hold api.HoldObjectsResponse, index uint64, err error) {
	if _, err := lastWrite(ctx, s.Client); err != nil { // it explains best why a cluster does not respond
		return hold, 0, err
	}
	if hold, err = holdObjects(ctx, s, keep); err != nil {
		return hold, 0, err
	}
	if index, err = lastWrite(ctx, s.Client); err != nil {
		releaseFailed(ctx, s, hold)
	}
	return hold, index, err
}

// writeBackup says on standard error how long the backup is complete: scripts read the standard output.
func writeBackup(ctx context.Context, s *connection.Session, path string, index uint64, hold api.HoldObjectsResponse) (err error) {
	var made backedUp
	if path == "-" {
		err = backupThrough(ctx, s, index)
	} else {
		made, err = backup(ctx, s, index, path)
	}
	if err != nil {
		releaseFailed(ctx, s, hold)
		return err
	}
	hold, isNarrowed := narrowHold(ctx, s, hold)
	if path != "-" {
		made.CompleteUntil = hold.CompleteUntil
		err = s.Flags.Output.Print(s.Cmd, made, func(p *output.Printer) {
			p.Linef("%s: %s, everything up to index %d (term %d)", made.File, output.Size(made.Bytes), made.Index, made.Term)
		})
	}
	fmt.Fprintln(s.Cmd.ErrOrStderr(), describeCompleteness(hold, isNarrowed))
	return err
}

// backedUp is the output of `cpnode backup -o json`.
type backedUp struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	Index uint64 `json:"index"` // of the last log entry in it
	Term  uint64 `json:"term"`

	CompleteUntil int64 `json:"complete_until"` // Unix ms until which its objects exist; 0 if unknown
}

// lastWrite is the index of a log entry behind which no write had been answered.
func lastWrite(ctx context.Context, client *api.Client) (uint64, error) {
	var seen api.Info
	if _, err := client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, api.Observe(&seen)); err != nil {
		refused := ops.HasCode(err, ops.Unauthenticated, ops.Unauthorized)
		if refused || connection.ExplainUnreached(err) != nil { // --stale is no cure for that
			return 0, err
		}
		return 0, fmt.Errorf("%w; --stale backs up a node's local state", connection.ExplainNoAnswer(err))
	}
	return seen.AppliedIndex, nil
}

// backup leaves a whole file at path, or what was there before.
func backup(ctx context.Context, s *connection.Session, index uint64, path string) (made backedUp, err error) {
	file, err := durable.Create(path)
	if err != nil {
		return made, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := download(ctx, s, index, file)
	if err != nil {
		return made, err
	}
	written, err := file.Stat()
	if err != nil {
		return made, err
	}
	return backedUp{File: path, Bytes: written.Size(), Index: info.Index, Term: info.Term}, file.Keep()
}

// backupThrough writes a backup for a program that reads it. Whether it was whole, the exit code says.
func backupThrough(ctx context.Context, s *connection.Session, index uint64) error {
	info, err := download(ctx, s, index, s.Cmd.OutOrStdout())
	if err == nil {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "everything up to index %d (term %d)\n", info.Index, info.Term)
	}
	return err
}

// download copies the state of the first endpoint that gives it, or says of each why it did not.
func download(ctx context.Context, s *connection.Session, index uint64, to io.Writer) (store.StreamInfo, error) {
	info, err := s.BackupSince(ctx, index, to, showBytes(s.Cmd.ErrOrStderr()))
	return info, connection.ExplainEach(err)
}

// showBytes shows how much of how much has come, about ten times a second.
func showBytes(progress io.Writer) func(done, total int64) {
	show, began, shown := output.ProgressOn(progress), time.Now(), time.Time{}
	return func(done, total int64) {
		switch {
		case done >= total:
			show("")
		case time.Since(shown) > 100*time.Millisecond:
			shown = time.Now()
			show(output.ProgressText(done>>20, total>>20, "MiB", time.Since(began)))
		}
	}
}
