package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func accessCommand() *cobra.Command {
	return family("access", "Require authentication on all listeners", accessStatusCommand(), accessOnCommand(), accessOffCommand())
}

func accessStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show unauthenticated clients, and what access on would deny them",
		Example: "  cpnode access status",
	}
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{})
		return s.report(status, err, func(p *printer) {
			p.line(accessIs[status.On])
			p.linef("users: %d, ACLs: %d", status.Users, status.ACLs)
			if !status.On {
				printStrangers(p, status)
			}
		})
	})
}

var accessIs = map[bool]string{
	true:  "access is on: all listeners require authentication",
	false: "access is off: on loopback and with --insecure, unauthenticated clients have full access",
}

func printStrangers(p *printer, status *api.AccessStatusResponse) {
	for _, s := range status.Anonymous {
		ago := max(0, time.Since(time.UnixMilli(s.LastSeenAt))).Round(time.Second)
		p.row(s.Address, s.Port, ago.String()+" ago", s.Right)
	}
	p.tableOr("no unauthenticated clients since the nodes started", "UNAUTHENTICATED", "LISTENER", "LAST SEEN", "WOULD BE DENIED")
	if status.More {
		p.line("the list is incomplete: there are more clients than the nodes track")
	}
	if len(status.Silent) > 0 {
		p.line("unknown: the clients of " + strings.Join(status.Silent, ", "))
	}
}

func accessOnCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "on",
		Short: "Reject unauthenticated clients on all nodes",
		Long: `Requires authentication on every listener of every node, including loopback and
--insecure. Unauthenticated connections are closed. The owner of a node's data
directory can always connect with --data-dir.`,
		Example: "  cpnode access status && cpnode access on",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{})
		if err != nil {
			return err
		}
		question := "Reject all unauthenticated clients?"
		if status.Users == 0 {
			question = "There are no users yet. " + question
		}
		if !status.On {
			warnIfNoAdmin(ctx, s)
		}
		if !*yes && !status.On {
			printStrangers(&printer{w: s.cmd.ErrOrStderr()}, status)
		}
		if err := confirmed(s.cmd, *yes || status.On, question); err != nil {
			return err
		}
		return s.setAccess(ctx, true)
	})
}

func accessOffCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "off", Short: "Allow unauthenticated clients again, on loopback and with --insecure", Example: "  cpnode access off",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		if err := confirmed(s.cmd, *yes, "Give unauthenticated clients full access, on loopback and with --insecure?"); err != nil {
			return err
		}
		return s.setAccess(ctx, false)
	})
}

func (s *session) setAccess(ctx context.Context, on bool) error {
	answer, err := s.SetAccess(ctx, &ops.SetAccessRequest{On: on})
	if err != nil {
		return err
	}
	return s.printChange(answer, accessIs[on])
}

// printChange says what came of a change of users or rights, and where it does not hold yet.
func (s *session) printChange(answer interface{ Change() *ops.AccessChange }, done string) error {
	change := answer.Change()
	if change.Error != ops.None {
		return errors.New(change.Message)
	}
	if len(change.Behind) > 0 {
		fmt.Fprintf(s.cmd.ErrOrStderr(), "not confirmed by %s: the previous rules apply there until the node has caught up\n",
			strings.Join(change.Behind, ", "))
	}
	return s.print(answer, func(p *printer) { p.line(done) })
}
