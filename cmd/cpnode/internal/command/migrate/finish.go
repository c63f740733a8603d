package migrate

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// finishResult is the output of `cpnode migrate finish -o json`.
type finishResult struct {
	Finished []string `json:"finished"`
}

func finishCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "finish TOPIC...",
		Short: "Finish the migration of switched topics, and detach them from the source",
		Long: `Copies the offsets of the topics' consumer groups one last time. The groups must have no
members at the source. Afterwards the topics cannot be reverted, and they stay fenced at
the source. The command fails if the source is no longer fenced, or has records above
the seal (the first offset that is stored only in cpnode).

Retention starts to apply when the migration finishes. The command first reports what
retention will delete, and asks for confirmation if a group has not read those records.`,
		Example: "  cpnode migrate finish orders 'billing.*'",
	}
	force := c.Flags().Bool("force", false, "do not contact the source; keep the group offsets copied so far")
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topics, err := matchCopies(ctx, s, args, liveCopy)
		if err != nil {
			return err
		}
		if !*force {
			warnOfUncopied(ctx, s, args, topics)
		}
		if err := confirmFinish(ctx, s, topics, *yes); err != nil {
			return err
		}
		_, err = s.FinishMigration(ctx, &api.FinishMigrationRequest{Topics: topics, Force: *force})
		return s.Report(finishResult{topics}, err, func(p *output.Printer) { p.Linef("finished the migration of %s", namesCell(topics)) })
	})
}

// confirmFinish repeats the topics' problems, since nothing reports them afterwards.
func confirmFinish(ctx context.Context, s *connection.Session, topics []string, yes bool) error {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: topics})
	if err != nil {
		return cmp.Or(guard.InterruptedBeforeChange(ctx), err)
	}
	var unread []string
	for _, t := range status.Topics {
		for _, note := range []string{t.Problem, expiryNote(&t)} {
			if note != "" {
				output.Warn(s.Cmd, t.TopicName+": "+note)
			}
		}
		if t.ExpiringUnread != "" {
			unread = append(unread, t.TopicName)
		}
	}
	return guard.Confirm(s.Cmd, yes || len(unread) == 0,
		"Let retention delete unread records of "+output.FirstNames(unread)+"? To keep them, raise the retention first.")
}

func expiryNote(t *api.MigratingTopic) string {
	if t.Expiring == 0 {
		return ""
	}
	note := "after finish, retention will delete about " + output.Counted(t.Expiring, "record")
	if t.ExpiringUnread != "" {
		note += ", which these groups have not all read: " + t.ExpiringUnread
	}
	return note
}
