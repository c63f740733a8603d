package recovery

import (
	"context"
	"fmt"
	"strings"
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

// keepDefault represents the cluster's default duration of a hold.
const keepDefault time.Duration = -1

// parseKeep returns keepDefault if --keep is not set.
func parseKeep(cmd *cobra.Command, text string, stale bool) (time.Duration, error) {
	if !cmd.Flags().Changed("keep") {
		return keepDefault, nil
	}
	if strings.TrimRight(text, "dhms") == "0" {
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
// With --keep 0 it only queries how long objects last, and the backup continues even if that query fails.
func holdObjects(ctx context.Context, s *connection.Session, keep time.Duration) (api.HoldObjectsResponse, error) {
	hold, err := s.HoldObjects(ctx, &api.HoldObjectsRequest{KeepMs: max(keep, 0).Milliseconds()})
	if err == nil && keep == keepDefault && hold.DefaultKeepMs > 0 {
		hold, err = s.HoldObjects(ctx, &api.HoldObjectsRequest{KeepMs: hold.DefaultKeepMs})
	}
	switch {
	case err == nil:
		return *hold, nil
	case keep == 0:
		return api.HoldObjectsResponse{}, nil
	case keep == keepDefault:
		return api.HoldObjectsResponse{}, fmt.Errorf("holding the backup's objects: %w; --keep 0 makes a backup without a hold", err)
	}
	return api.HoldObjectsResponse{}, fmt.Errorf("--keep: %w", err)
}

// narrowHold limits a hold to the objects that exist now, and must follow the backup. The result is the hold as it is afterwards. A hold
// that cannot be narrowed still protects the backup, so a failure is only a warning.
func narrowHold(ctx context.Context, s *connection.Session, hold api.HoldObjectsResponse) (_ api.HoldObjectsResponse, isNarrowed bool) {
	if hold.HeldUntil == 0 || !hold.CanNarrow {
		return hold, false
	}
	narrowed, err := s.HoldObjects(ctx, &api.HoldObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil})
	switch {
	case err != nil:
		output.Warn(s.Cmd, fmt.Sprintf("the hold was not limited to the backup's objects: %v", err))
		return hold, false
	case narrowed.HeldUntil == 0: // the hold has expired or was released during the backup
		return *narrowed, false
	}
	return hold, true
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
func describeCompleteness(hold api.HoldObjectsResponse, isNarrowed bool) string {
	switch {
	case isNarrowed:
		return fmt.Sprintf("complete until %s: the cluster keeps the backup's objects until then", output.Time(hold.CompleteUntil))
	case hold.HeldUntil != 0:
		return fmt.Sprintf("complete until %s: no object that is needed now or written later is deleted before then",
			output.Time(hold.CompleteUntil))
	case hold.CompleteUntil != 0:
		return fmt.Sprintf("complete until %s: the backup has no hold, so the objects that it refers to may then be deleted",
			output.Time(hold.CompleteUntil))
	}
	return "the backup has no hold, and is complete only until an object that it refers to is deleted"
}
