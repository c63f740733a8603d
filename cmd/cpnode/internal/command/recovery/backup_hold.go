package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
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
		return 0, cli.Usagef("--keep: %w", err)
	case stale:
		return 0, cli.Usagef("--keep: a stale state may refer to objects that are already deleted; remove --stale or --keep")
	}
	return max(keep, time.Millisecond), nil
}

// holdObjects must come before the backup, so that every object of the backup is marked for deletion after the hold began.
// Without --keep it only asks how long objects last, and a cluster that cannot say is backed up all the same.
func holdObjects(ctx context.Context, s *connection.Session, keep time.Duration) (api.HoldObjectsResponse, error) {
	hold, err := s.HoldObjects(ctx, &api.HoldObjectsRequest{KeepMs: keep.Milliseconds()})
	switch {
	case err == nil:
		return *hold, nil
	case keep == 0:
		return api.HoldObjectsResponse{}, nil
	}
	return api.HoldObjectsResponse{}, fmt.Errorf("--keep: %w", err)
}

// releaseFailed ends the hold of a backup that was not made.
func releaseFailed(ctx context.Context, s *connection.Session, hold api.HoldObjectsResponse) {
	if hold.HeldUntil == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if _, err := s.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil}); err != nil {
		output.Warn(s.Cmd, fmt.Sprintf("objects stay held until %s, although the backup failed; %s files release ends all holds",
			output.Time(hold.HeldUntil), cli.Program))
	}
}

// describeCompleteness says until when a backup can be restored with all its records.
func describeCompleteness(hold api.HoldObjectsResponse) string {
	switch {
	case hold.HeldUntil != 0:
		return fmt.Sprintf("complete until %s: no object that is needed now or written later is deleted before then",
			output.Time(hold.CompleteUntil))
	case hold.CompleteUntil != 0:
		return fmt.Sprintf("complete until %s: the backup contains no objects, and the objects that "+
			"it refers to may then be deleted; --keep 2d holds them",
			output.Time(hold.CompleteUntil))
	}
	return "complete only until an object that it refers to is deleted, usually after file.cleaner.retention.period.ms; " +
		"--keep 2d holds them"
}
