package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func accessCommand() *cobra.Command {
	return family("access", "Have every port ask for a user", groupAccess, accessStatusCommand(), accessOnCommand(), accessOffCommand())
}

func accessStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show who comes without a user, and what access on would refuse them",
		Example: "  cpnode access status",
		Args:    exactly(0),
	}
	f := addClientFlags(c)
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, _ []string) error {
		status, err := client.AccessStatus(cmd.Context(), &api.AccessStatusRequest{})
		if err != nil {
			return err
		}
		return f.print(cmd, status, func(p *printer) {
			p.line(accessIs[status.On])
			p.line(fmt.Sprintf("users: %d, ACLs: %d", status.Users, status.ACLs))
			if !status.On {
				printStrangers(p, status)
			}
		})
	})
	return c
}

var accessIs = map[bool]string{
	true:  "access is on: every port asks for a user",
	false: "access is off: on loopback and with --insecure, anybody may do everything",
}

func printStrangers(p *printer, status *api.AccessStatusResponse) {
	var rows [][]string
	for _, s := range status.Anonymous {
		ago := max(0, time.Since(time.UnixMilli(s.LastSeenAt))).Round(time.Second)
		rows = append(rows, []string{s.Address, s.Port, ago.String() + " ago", s.Right})
	}
	p.tableOr("nobody has come without a user since the nodes started", []string{"WITHOUT A USER", "PORT", "LAST SEEN", "WOULD BE REFUSED"}, rows)
	if status.More {
		p.line("there are more than the nodes remember")
	}
	if len(status.Silent) > 0 {
		p.line("not known: the clients of " + strings.Join(status.Silent, ", "))
	}
}

func accessOnCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "on",
		Short: "Refuse everybody who comes without a user, on all nodes",
		Long: `Has every port of every node ask for a user, on loopback and with --insecure too.
Connections without one end. The owner of a node's directory always gets in,
with --data-dir.`,
		Example: "  cpnode access status && cpnode access on",
		Args:    exactly(0),
	}
	f := addClientFlags(c)
	yes := c.Flags().BoolP("yes", "y", false, "do not ask")
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, _ []string) error {
		status, err := client.AccessStatus(cmd.Context(), &api.AccessStatusRequest{})
		if err != nil {
			return err
		}
		question := "Refuse everybody who comes without a user?"
		if status.Users == 0 {
			question = "There is no user yet. " + question
		}
		if !*yes && !status.On {
			printStrangers(&printer{w: cmd.ErrOrStderr()}, status)
		}
		if err := confirmed(cmd, *yes || status.On, question); err != nil {
			return err
		}
		return f.setAccess(cmd, client, true)
	})
	return c
}

func accessOffCommand() *cobra.Command {
	c := &cobra.Command{Use: "off", Short: "Let anybody in again, on loopback and with --insecure", Example: "  cpnode access off", Args: exactly(0)}
	f := addClientFlags(c)
	yes := c.Flags().BoolP("yes", "y", false, "do not ask")
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, _ []string) error {
		if err := confirmed(cmd, *yes, "Let anybody do everything, on loopback and with --insecure?"); err != nil {
			return err
		}
		return f.setAccess(cmd, client, false)
	})
	return c
}

func (f *clientFlags) setAccess(cmd *cobra.Command, client *api.Client, on bool) error {
	answer, err := client.SetAccess(cmd.Context(), &ops.SetAccessRequest{On: on})
	if err != nil {
		return err
	}
	return f.printChange(cmd, answer, accessIs[on])
}

// printChange says what came of a change of users or rights, and where it does not hold yet.
func (f *clientFlags) printChange(cmd *cobra.Command, answer interface{ Change() *ops.AccessChange }, done string) error {
	change := answer.Change()
	if change.Error != ops.None {
		return errors.New(change.Message)
	}
	if len(change.Behind) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "not confirmed by %s: the old rules hold there until the node has caught up\n", strings.Join(change.Behind, ", "))
	}
	return f.print(cmd, answer, func(p *printer) { p.line(done) })
}
