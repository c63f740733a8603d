package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func migrateSwitchCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "switch TOPIC...",
		Short: "Fence topics at the source, and store their writes here",
		Long: `Waits until the copies have caught up, no producer writes to the source directly, and no
transaction is open there. Then it fences the topics there, copies the rest, and seals them
together. Producers wait for a few seconds; those that were left at the source fail from
then on. After --timeout, or with --cancel, the switch is aborted and the fence is lifted.`,
		Example: "  cpnode migrate switch orders 'billing.*'",
	}
	quiet := c.Flags().Duration("quiet", 5*time.Second, "for how long no producer may have written to the source directly")
	timeout := c.Flags().Duration("timeout", time.Minute, "abort the switch after this long")
	force := c.Flags().Bool("force", false, "seal without the source; records that are not copied are lost")
	cancel := c.Flags().Bool("cancel", false, "abort the switch that includes these topics, unless it has sealed them")
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		if *quiet < 0 || *timeout < time.Second {
			return usagef("--quiet must not be negative, and --timeout must be at least 1s")
		}
		if *cancel && *force {
			return usagef("--cancel cannot be combined with --force")
		}
		topics, err := matchCopies(ctx, s, args)
		if err != nil {
			return err
		}
		request := &api.SwitchMigrationRequest{
			Topics: topics, QuietMs: quiet.Milliseconds(), TimeoutMs: timeout.Milliseconds(), Force: *force, Cancel: *cancel,
		}
		if *cancel {
			return cancelSwitch(ctx, s, request)
		}
		question := "Switch " + firstNames(topics) + " without fencing the source, and lose the records that are not copied?"
		if err := confirmed(s.cmd, *yes || !*force, question); err != nil {
			return err
		}
		return nameCancellation(ctx, switchCopies(ctx, s, request), "switch", args)
	})
}

// nameCancellation has an interrupted command say how to stop what the cluster carries on with.
func nameCancellation(ctx context.Context, err error, verb string, args []string) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	command := []string{program, "migrate", verb, "--cancel"}
	for _, arg := range args {
		if isPattern(arg) {
			arg = "'" + arg + "'"
		}
		command = append(command, arg)
	}
	return errors.Join(unfinishedError{fmt.Errorf("to stop the %s, run `%s`", verb, strings.Join(command, " "))}, err)
}

func isPattern(arg string) bool { return strings.ContainsAny(arg, "*?[") }

func cancelSwitch(ctx context.Context, s *session, request *api.SwitchMigrationRequest) error {
	if _, err := s.SwitchMigration(ctx, request); err != nil {
		return err
	}
	status, err := awaitMigration(ctx, s, request.Topics, pendingSwitch)
	if err != nil {
		return err
	}
	var canceled []string
	for _, t := range status.Topics {
		switch {
		case t.Sealed():
		case t.Fenced:
			return switchFailure(status)
		default:
			canceled = append(canceled, t.TopicName)
		}
	}
	if len(canceled) == 0 { // by a former leader
		return fmt.Errorf("the topics were sealed meanwhile: `%s migrate revert` is the way back", program)
	}
	return s.print(status, func(p *printer) { p.linef("not switching %s: writes go to the source", namesCell(canceled)) })
}

// matchCopies replaces each pattern with the copies that it matches. Finished ones count, so that a command can be repeated.
func matchCopies(ctx context.Context, s *session, patterns []string) (names []string, err error) {
	if !slices.ContainsFunc(patterns, isPattern) {
		return patterns, nil
	}
	all, err := listing.Topics(ctx, s.Client)
	if err != nil {
		return nil, err
	}
	for _, pattern := range patterns {
		before := len(names)
		for _, t := range all.Topics {
			if ok, _ := path.Match(pattern, t.TopicName); ok && t.DeletedAt < 0 && t.Origin == store.OriginCopy.String() {
				names = append(names, t.TopicName)
			}
		}
		if len(names) == before {
			return nil, fmt.Errorf("%q matches no copy: `%s migrate status` lists them", pattern, program)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func switchCopies(ctx context.Context, s *session, request *api.SwitchMigrationRequest) error {
	if _, err := s.SwitchMigration(ctx, request); err != nil {
		return err
	}
	status, err := awaitMigration(ctx, s, request.Topics, pendingSwitch)
	if err != nil {
		return err
	}
	if err := switchFailure(status); err != nil {
		return err
	}
	return s.print(status, func(p *printer) { p.linef("switched %s: writes are now stored here", namesCell(request.Topics)) })
}

func pendingSwitch(status *api.MigrationStatusResponse) string {
	for _, t := range status.Topics {
		switch {
		case !t.Switching:
		case t.State == ops.StateSwitchPending:
			return "producers wait: " + cmp.Or(t.Waiting, status.Problem, "fencing the source")
		case t.Failure == "":
			return cmp.Or(t.Waiting, status.Problem, "switching")
		case t.Waiting == "": // else the source does not let the fence be lifted, which may last
			return "lifting the fence"
		}
	}
	return ""
}

func switchFailure(status *api.MigrationStatusResponse) error {
	var unsealed []string
	reason, fence := "the switch was aborted", "the source is not fenced"
	for _, t := range status.Topics {
		if t.Sealed() {
			continue
		}
		unsealed, reason = append(unsealed, t.TopicName), cmp.Or(t.Failure, reason)
		if t.Fenced {
			fence = "the source may still be fenced, and the leader keeps trying to lift that: " + t.Waiting
		}
	}
	if len(unsealed) == 0 {
		return nil
	}
	if status.Problem != "" {
		reason += "; " + status.Problem
	}
	return fmt.Errorf("%s\nnot switched: %s; %s", printable(reason), namesCell(unsealed), printable(fence))
}

func migrateRevertCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "revert TOPIC",
		Short: "Give a topic back to the source",
		Long: `Rejects writes, lifts the fence, and appends the records that were written here since the
switch to the source. Their offsets may change, so the offsets of groups are translated.
Then the topic is deleted here. Before a switch, this gives the copy up. Stop the topic's
consumers first. Share groups are not moved: set their start offsets at the source.`,
		Example: "  cpnode migrate revert orders",
	}
	request := &api.RevertMigrationRequest{}
	c.Flags().BoolVar(&request.Force, "force", false, "give up a copy that is not switched, without contacting the source")
	c.Flags().BoolVar(&request.Cancel, "cancel", false, "end a revert that cannot complete, and keep the topic here")
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		request.Topic = args[0]
		if request.Cancel {
			response, err := s.RevertMigration(ctx, request)
			return s.report(response, err, func(p *printer) { p.linef("topic %s stays here", request.Topic) })
		}
		if err := confirmRevert(ctx, s, request, *yes); err != nil {
			return err
		}
		return revertCopy(ctx, s, request)
	})
}

// confirmRevert asks only if something would be lost.
func confirmRevert(ctx context.Context, s *session, request *api.RevertMigrationRequest, yes bool) error {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: []string{request.Topic}})
	switch {
	case err != nil || len(status.Topics) == 0:
		return err
	case request.Force:
		return confirmed(s.cmd, yes, "Delete the copy "+request.Topic+" without lifting a fence or returning the offsets of its groups?")
	case status.Topics[0].Expired:
		request.AcceptLoss = true
		return confirmed(s.cmd, yes, "Some records written to "+request.Topic+" since the switch were deleted. Revert without them?")
	}
	return nil
}

func revertCopy(ctx context.Context, s *session, request *api.RevertMigrationRequest) error {
	response, err := s.RevertMigration(ctx, request)
	if err != nil {
		return err
	}
	status, err := awaitMigration(ctx, s, []string{request.Topic}, func(status *api.MigrationStatusResponse) string {
		if len(status.Topics) == 0 || !status.Topics[0].Reverting {
			return ""
		}
		return cmp.Or(status.Topics[0].Waiting, status.Problem, "appending records to the source")
	})
	if err == nil && len(status.Topics) > 0 {
		err = errors.New(cmp.Or(status.Topics[0].Failure, "the revert was canceled"))
	}
	return s.report(response, err, func(p *printer) { p.linef("reverted %s: it is deleted here, so use the source", request.Topic) })
}

func migrateFinishCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "finish TOPIC...",
		Short: "Forget the source of switched topics",
		Long: `Copies the offsets of the topics' groups a last time, which must have no members at the
source. Afterwards the topics cannot be reverted. They stay fenced at the source.`,
		Example: "  cpnode migrate finish orders 'billing.*'",
	}
	force := c.Flags().Bool("force", false, "do not contact the source; keep the group offsets that are copied so far")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		topics, err := matchCopies(ctx, s, args)
		if err != nil {
			return err
		}
		return finishCopies(ctx, s, &api.FinishMigrationRequest{Topics: topics, Force: *force})
	})
}

// finishCopies repeats the topics' problems, since nothing reports them afterwards.
func finishCopies(ctx context.Context, s *session, request *api.FinishMigrationRequest) error {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: request.Topics})
	if err != nil {
		return err
	}
	for _, t := range status.Topics {
		if t.Problem != "" {
			warn(s.cmd, t.TopicName+": "+t.Problem)
		}
	}
	response, err := s.FinishMigration(ctx, request)
	return s.report(response, err, func(p *printer) { p.linef("finished the migration of %s", namesCell(request.Topics)) })
}
