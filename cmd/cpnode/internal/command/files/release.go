package files

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

func filesReleaseCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "release",
		Short: "Release all backup holds, so that the held objects can be deleted",
		Long: `cpnode backup places a hold, which prevents the deletion of the backup's objects.
This command releases all holds immediately. The backups can then lose records.`,
		Example: "  cpnode files release --endpoints http://10.0.0.1:7480",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		if err := guard.Confirm(s.Cmd, *yes, "End all holds? Backups can then lose records."); err != nil {
			return err
		}
		response, err := s.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{All: true})
		return s.Report(response, err, func(p *output.Printer) { p.Line("released " + output.Counted(response.Released, "hold")) })
	})
}
