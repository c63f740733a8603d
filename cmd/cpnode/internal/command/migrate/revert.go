package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// revertResult is the output of `cpnode migrate revert -o json`. Canceled has the topics that stay here because of --cancel.
type revertResult struct {
	Reverted []string `json:"reverted,omitzero"`
	Canceled []string `json:"canceled,omitzero"`
}

func revertCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "revert TOPIC",
		Args:  topicsOrPatterns,
		Short: "Move a topic back to the source cluster",
		Long: `Rejects writes, lifts the fence at the source, and appends to the source the records that
were written to cpnode since the switch. The offsets of those records may change, so
group offsets are translated. A group offset that has changed at the source since it was
copied is left unchanged. The topic is then deleted from cpnode. Before a switch, the
command discards the copy.

The command asks for confirmation if either side has deleted records that the other side
still has, if the source's retention or compaction would delete records, or if the fence
may belong to another cluster. It accepts several topics and patterns. Stop the consumers
of those topics first.`,
		Example: "  cpnode migrate revert orders 'billing.*'",
	}
	force := c.Flags().Bool("force", false, "discard a copy that is not switched, without contacting the source")
	cancel := c.Flags().Bool("cancel", false, "abort a revert that cannot complete, and keep the topic here")
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		topics, err := matchCopies(ctx, s, args, unfinishedCopy, deletedCopy)
		if err != nil {
			return err
		}
		requests := make([]api.RevertMigrationRequest, len(topics))
		for i, topic := range topics {
			requests[i] = api.RevertMigrationRequest{Topic: topic, Force: *force, Cancel: *cancel}
		}
		if *cancel {
			return cancelReverts(ctx, s, requests)
		}
		if err := confirmReverts(ctx, s, requests, *yes); err != nil {
			return err
		}
		return nameCancellation(ctx, revertCopies(ctx, s, requests), "revert", args)
	})
}

// cancelReverts goes on after a topic that fails, since the others reject writes until their turn.
func cancelReverts(ctx context.Context, s *connection.Session, requests []api.RevertMigrationRequest) error {
	var failures []error
	var result revertResult
	for i := range requests {
		result.Canceled = append(result.Canceled, requests[i].Topic)
		_, err := s.RevertMigration(ctx, &requests[i])
		failures = append(failures, err)
	}
	return s.Report(result, errors.Join(failures...), func(p *output.Printer) {
		for _, r := range requests {
			p.Linef("topic %s stays here", r.Topic)
		}
	})
}

// confirmReverts checks all topics before one is changed. It asks only if there is harm, and has each request accept its own.
func confirmReverts(ctx context.Context, s *connection.Session, requests []api.RevertMigrationRequest, yes bool) error {
	var topics, lossy, fenced []string
	for i := range requests {
		r := &requests[i]
		harm, err := s.RevertMigration(ctx, &api.RevertMigrationRequest{Topic: r.Topic, Force: r.Force, DryRun: true})
		if err != nil {
			return cmp.Or(guard.InterruptedBeforeChange(ctx), err)
		}
		r.AcceptLoss, r.LiftFence, topics = harm.Loss != "", harm.ForeignFence, append(topics, r.Topic)
		if r.AcceptLoss {
			output.Warn(s.Cmd, r.Topic+": "+harm.Loss)
			lossy = append(lossy, r.Topic)
		}
		if r.LiftFence {
			fenced = append(fenced, r.Topic)
		}
	}
	var questions []string
	if stranded := warnOfGroupsThatCannotLeave(ctx, s, topics); len(stranded) > 0 {
		questions = append(questions, "Revert although these groups will be unable to read all their "+
			"topics from either cluster: "+output.FirstNames(stranded)+"?")
	}
	if requests[0].Force {
		questions = append(questions,
			"Delete the copy of "+output.FirstNames(topics)+" without lifting a fence or returning the group offsets?")
	}
	if len(lossy) > 0 {
		questions = append(questions, "Revert "+output.FirstNames(lossy)+" although records may be lost or were deleted?")
	}
	if len(fenced) > 0 {
		questions = append(questions, foreignFence(fenced)+" With --force the fence would stay. Lift it?")
	}
	return guard.Confirm(s.Cmd, yes || len(questions) == 0, strings.Join(questions, " "))
}

func revertCopies(ctx context.Context, s *connection.Session, requests []api.RevertMigrationRequest) error {
	var topics []string
	shown := map[string]bool{} // a note may apply to several topics
	for i := range requests {
		response, err := s.RevertMigration(ctx, &requests[i])
		if err != nil {
			if len(topics) > 0 {
				output.Warn(s.Cmd, "the cluster continues the revert of "+output.FirstNames(topics))
			}
			return err
		}
		for note := range strings.Lines(response.Notes) {
			note = output.Printable(strings.TrimSpace(note))
			if !shown[note] {
				output.Warn(s.Cmd, note)
			}
			shown[note] = true
		}
		topics = append(topics, requests[i].Topic)
	}
	status, err := awaitMigration(ctx, s, topics, pendingRevert)
	if err != nil {
		return err
	}
	warnOfGroupsLeftHere(ctx, s, topics)
	var failures []error
	for _, t := range status.Topics {
		failures = append(failures, fmt.Errorf("topic %s: %s", t.TopicName, cmp.Or(t.Failure, "the revert was canceled")))
	}
	return s.Report(revertResult{Reverted: topics}, errors.Join(failures...), func(p *output.Printer) {
		for _, topic := range topics {
			p.Linef("reverted %s: it is deleted here, so use the source", topic)
		}
	})
}

func pendingRevert(status *api.MigrationStatusResponse) string {
	for _, t := range status.Topics {
		if t.Reverting {
			return t.TopicName + ": " + cmp.Or(t.Waiting, status.Problem, "appending records to the source")
		}
	}
	return ""
}
