package files

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

// PurgeCommand returns `cpnode purge`.
func PurgeCommand() *cobra.Command {
	return cli.Family("purge", "Purge the data of deleted topics", purgeStatusCommand(), purgeRunCommand())
}

func purgeStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show the topics awaiting purge and the objects awaiting deletion",
		Example: "  cpnode purge status",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := purgeState(ctx, s.Client)
		return s.Report(status, err, func(p *output.Printer) { printPurge(p, status) })
	})
}

// purgeStatus is the output of `cpnode purge status -o json`.
type purgeStatus struct {
	Topics []ops.TopicInfo `json:"topics" doc:"Deleted and not purged yet, oldest first."`
	Files  []ops.FileInfo  `json:"files" doc:"Objects to be deleted, at most 1,000."`
	// MoreFiles: there are others.
	MoreFiles bool `json:"more_files"`
}

func purgeState(ctx context.Context, client *api.Client) (*purgeStatus, error) {
	topics, err := listing.Topics(ctx, client)
	if err != nil {
		return nil, err
	}
	files, err := listing.Files(ctx, client, "deleting", "", listing.PageRows)
	if err != nil {
		return nil, err
	}
	deleted := slices.DeleteFunc(topics.Topics, func(t ops.TopicInfo) bool { return t.DeletedAt < 0 })
	slices.SortStableFunc(deleted, func(a, b ops.TopicInfo) int { return int(a.DeletedAt - b.DeletedAt) })
	return &purgeStatus{Topics: deleted, Files: files.Files, MoreFiles: files.Next != ""}, nil
}

func printPurge(p *output.Printer, s *purgeStatus) {
	topicinfo.PrintDeleted(p, s.Topics, "no deleted topics are awaiting purge")
	var bytes int64
	for _, f := range s.Files {
		bytes += f.Size
	}
	more := ""
	if s.MoreFiles {
		more = " or more"
	}
	p.Linef("objects to be deleted: %d%s, %s", len(s.Files), more, output.Size(bytes))
}

// purgeCycle is what one call takes: enough to be worth it, little enough to show
// progress and to be answered in time where the disks are slow.
const purgeCycle = 2000

func purgeRunCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "run",
		Short: "Purge deleted topics completely",
		Long: `Purges in small log entries, so commits are not blocked. Objects that lose their
last batch are marked for later deletion from the object store. Topics that can
still be restored are kept; cpnode topic delete --now deletes one permanently.`,
		Example: "  cpnode purge run\n  cpnode purge run --max-batches 100000",
	}
	limit := c.Flags().Int64("max-batches", 0, "stop after this many batches; 0 = no limit")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		if *limit < 0 {
			return cli.Usagef("--max-batches: must be >= 0")
		}
		total, err := purge(ctx, s.Client, *limit, s.Cmd.ErrOrStderr())
		if err != nil && total.BatchesDeleted+total.LogsPurged > 0 {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s before it failed; run it again to continue\n", purgedText(total))
		}
		return s.Report(total, err, func(p *output.Printer) {
			p.Linef("%s, %s marked", purgedText(total), output.Counted(total.FilesMarked, "file"))
			if total.MoreRemain {
				p.Line("more remain")
			}
			printSpared(ctx, p, s.Client)
		})
	})
}

func purgedText(t *ops.PurgeDeletedLogsResponse) string {
	return fmt.Sprintf("%s deleted, %s purged", output.Counted(t.BatchesDeleted, "batch"), output.Counted(t.LogsPurged, "partition"))
}

// printSpared says why a purge has left deleted topics. The purge is done, so no error of this counts.
func printSpared(ctx context.Context, p *output.Printer, client *api.Client) {
	all, err := listing.Topics(ctx, client)
	if err != nil {
		return
	}
	if kept := len(topicadmin.InTrash(all.Topics)); kept > 0 {
		p.Linef("%s can still be restored (`%s purge status`); `%[2]s topic delete ID --now` deletes one permanently",
			output.Counted(kept, "deleted topic"), cli.Program)
	}
}

// purge calls until limit batches are gone, or with 0 until nothing is left. With an error
// the totals are those of the calls before.
func purge(ctx context.Context, client *api.Client, limit int64, progress io.Writer) (*ops.PurgeDeletedLogsResponse, error) {
	total, began := &ops.PurgeDeletedLogsResponse{}, time.Now()
	show := output.ProgressOn(progress)
	defer show("")
	for {
		cycle := int64(purgeCycle)
		if limit > 0 {
			cycle = min(cycle, limit-total.BatchesDeleted)
		}
		part, err := client.PurgeDeletedLogs(ctx, &ops.PurgeDeletedLogsRequest{MaxBatches: cycle})
		if err != nil {
			return total, err
		}
		total.BatchesDeleted += part.BatchesDeleted
		total.LogsPurged += part.LogsPurged
		total.FilesMarked += part.FilesMarked
		total.MoreRemain, total.CapReached = part.MoreRemain, part.CapReached
		moved := part.BatchesDeleted+part.LogsPurged > 0
		if !part.MoreRemain || !moved || limit > 0 && total.BatchesDeleted >= limit {
			return total, nil
		}
		show(fmt.Sprintf("%d batches, %.0f/s", total.BatchesDeleted, float64(total.BatchesDeleted)/time.Since(began).Seconds()))
	}
}
