package accesscontrol

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// AccessCommand returns `cpnode access`.
func AccessCommand() *cobra.Command {
	return cli.Family("access", "Require authentication on all listeners", accessStatusCommand(), accessOnCommand(), accessOffCommand())
}

func accessStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show unauthenticated clients, and what access on would deny them",
		Example: "  cpnode access status",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{})
		return s.Report(status, err, func(p *output.Printer) {
			p.Line(accessIs[status.On])
			p.Linef("users: %d, ACLs: %d", status.Users, status.ACLs)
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

func printStrangers(p *output.Printer, status *api.AccessStatusResponse) {
	for _, s := range status.Anonymous {
		ago := max(0, time.Since(time.UnixMilli(s.LastSeenAt))).Round(time.Second)
		p.Row(s.Address, s.Port, ago.String()+" ago", s.Right)
	}
	p.TableOr("no unauthenticated clients since the nodes started", "UNAUTHENTICATED", "LISTENER", "LAST SEEN", "WOULD BE DENIED")
	if status.More {
		p.Line("the list is incomplete: there are more clients than the nodes track")
	}
	if len(status.Silent) > 0 {
		p.Line("unknown: the clients of " + strings.Join(status.Silent, ", "))
	}
}

func accessOnCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "on",
		Short: "Reject unauthenticated clients on all nodes",
		Long: `Requires authentication on every listener of every node, including loopback
listeners and those opened with --insecure. Unauthenticated connections are
closed. The owner of a node's data directory can always connect with --data-dir.`,
		Example: "  cpnode access status && cpnode access on",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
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
			printStrangers(&output.Printer{Out: s.Cmd.ErrOrStderr()}, status)
		}
		if err := guard.Confirm(s.Cmd, *yes || status.On, question); err != nil {
			return err
		}
		return setAccess(ctx, s, true)
	})
}

func accessOffCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "off", Short: "Allow unauthenticated clients again, on loopback and with --insecure", Example: "  cpnode access off",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		if err := guard.Confirm(s.Cmd, *yes, "Give unauthenticated clients full access, on loopback and with --insecure?"); err != nil {
			return err
		}
		return setAccess(ctx, s, false)
	})
}

func setAccess(ctx context.Context, s *connection.Session, on bool) error {
	answer, err := s.SetAccess(ctx, &ops.SetAccessRequest{On: on})
	if err != nil {
		return err
	}
	return printChange(s, answer, accessIs[on])
}

// printChange says what came of a change of users or rights, and where it does not hold yet.
func printChange(s *connection.Session, answer interface{ Change() *ops.AccessChange }, done string) error {
	change := answer.Change()
	if change.Error != ops.None {
		return errors.New(change.Message)
	}
	if len(change.Behind) > 0 {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "not confirmed by %s: the previous rules apply there until the node has caught up\n",
			strings.Join(change.Behind, ", "))
	}
	return s.Print(answer, func(p *output.Printer) { p.Line(done) })
}

// warnIfBrokerLogin precedes a deletion that names a user.
func warnIfBrokerLogin(ctx context.Context, s *connection.Session, user string) {
	output.WarnOfEach(s.Cmd, acladmin.BrokerLoginWarnings(ctx, s.Client, user))
}
