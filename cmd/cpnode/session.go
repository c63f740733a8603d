package main

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
)

// session is a command under way, with its client.
type session struct {
	*api.Client
	cmd   *cobra.Command
	flags *clientFlags
}

// action is what a command does with a cluster.
type action func(ctx context.Context, s *session, args []string) error

// clientCommand completes a command that talks to a cluster.
func clientCommand(c *cobra.Command, act action) *cobra.Command {
	return addClientFlags(c).command(c, act)
}

// command is clientCommand for one that has these flags already.
func (f *clientFlags) command(c *cobra.Command, act action) *cobra.Command {
	c.RunE = func(cmd *cobra.Command, args []string) error { return f.run(cmd, args, act) }
	return c
}

func (f *clientFlags) run(cmd *cobra.Command, args []string, act action) error {
	client, err := f.connect(f.patience)
	if err != nil {
		return err
	}
	defer client.Close()
	return act(cmd.Context(), &session{client, cmd, f}, args)
}

// print writes an answer as the API does, or what text prints.
func (s *session) print(answer any, text func(*printer)) error {
	if *s.flags.output == outputText {
		return s.flags.output.print(s.cmd, answer, text)
	}
	body, err := wire.Append(wire.JSON, nil, answer)
	if err != nil {
		return err
	}
	e := indented(s.cmd.OutOrStdout())
	e.SetEscapeHTML(false)
	return e.Encode(json.RawMessage(body))
}

// report prints the answer of a call, or returns its error.
func (s *session) report(answer any, err error, text func(*printer)) error {
	if err != nil {
		return err
	}
	return s.print(answer, text)
}
