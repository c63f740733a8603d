package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/ops"
)

// releaseTimeout bounds the release of a failed backup's hold, which also runs after Ctrl-C.
const releaseTimeout = 5 * time.Second

// parseKeep returns 0 if --keep is not set.
func parseKeep(cmd *cobra.Command, text string, stale bool) (time.Duration, error) {
	if !cmd.Flags().Changed("keep") {
		return 0, nil
	}
	keep, err := config.ParseDuration(text)
	switch {
	case err != nil:
		return 0, usagef("--keep: %w", err)
	case stale:
		return 0, usagef("--keep: a stale state may refer to objects that are deleted already; remove --stale or --keep")
	}
	return max(keep, time.Millisecond), nil
}

// holdObjects must come before the backup, so that every object of the backup is marked for deletion after the hold began.
// Without --keep it only asks how long objects last, and a cluster that cannot say is backed up all the same.
func holdObjects(ctx context.Context, s *session, keep time.Duration) (api.HoldObjectsResponse, error) {
	hold, err := s.HoldObjects(ctx, &api.HoldObjectsRequest{KeepMs: keep.Milliseconds()})
	switch {
	case err == nil:
		return *hold, nil
	case keep == 0:
		return api.HoldObjectsResponse{}, nil
	case ops.HasCode(err, ops.UnknownOperation):
		return api.HoldObjectsResponse{}, errors.New("--keep: needs release 0.5.0 on all nodes, and then cpnode cluster upgrade")
	}
	return api.HoldObjectsResponse{}, fmt.Errorf("--keep: %w", err)
}

// releaseFailed ends the hold of a backup that was not made.
func releaseFailed(ctx context.Context, s *session, hold api.HoldObjectsResponse) {
	if hold.HeldUntil == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if _, err := s.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil}); err != nil {
		warn(s.cmd, fmt.Sprintf("objects stay held until %s, although the backup failed; %s files release ends all holds",
			at(hold.HeldUntil), program))
	}
}

// describeCompleteness says until when a backup can be restored with all its records.
func describeCompleteness(hold api.HoldObjectsResponse) string {
	switch {
	case hold.HeldUntil != 0:
		return fmt.Sprintf("complete until %s: no object that is needed now or written later is deleted before then",
			at(hold.CompleteUntil))
	case hold.CompleteUntil != 0:
		return fmt.Sprintf("complete until %s: it has no objects, and those that it refers to may then be deleted; --keep 2d holds them",
			at(hold.CompleteUntil))
	}
	return "complete only until an object that it refers to is deleted, usually after file.cleaner.retention.period.ms; " +
		"--keep 2d holds them"
}

func filesReleaseCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "release",
		Short: "End the holds of all backups, so that their objects can be deleted",
		Long: `cpnode backup --keep pauses the deletion of objects. This ends all such holds now.
The backups can then lose records.`,
		Example: "  cpnode files release --endpoints http://10.0.0.1:7480",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		if err := confirmed(s.cmd, *yes, "End all holds? Backups that were made with --keep can then lose records."); err != nil {
			return err
		}
		response, err := s.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{All: true})
		if ops.HasCode(err, ops.UnknownOperation) {
			return errors.New("the cluster has no holds: they need release 0.5.0 on all nodes, and then cpnode cluster upgrade")
		}
		return s.report(response, err, func(p *printer) { p.line("released " + counted(response.Released, "hold")) })
	})
}
