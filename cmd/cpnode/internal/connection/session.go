package connection

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Session is a command under way, with its client.
type Session struct {
	*api.Client
	Cmd   *cobra.Command
	Flags *Flags

	config api.ClientConfig // of Client
}

// action is what a command does with a cluster.
type action func(ctx context.Context, s *Session, args []string) error

// Command completes a command that talks to a cluster.
func Command(c *cobra.Command, act action) *cobra.Command {
	return AddFlags(c).Command(c, act)
}

// Command is the function Command for a command that has these flags already.
func (f *Flags) Command(c *cobra.Command, act action) *cobra.Command {
	c.RunE = func(cmd *cobra.Command, args []string) error { return f.Run(cmd, args, act) }
	return c
}

// Run connects, and has act do the command's work.
func (f *Flags) Run(cmd *cobra.Command, args []string, act action) error {
	config, err := f.ClientConfig(f.Patience)
	if err != nil {
		return err
	}
	client, err := api.NewClient(config)
	if err != nil {
		return err
	}
	defer client.Close()
	return act(cmd.Context(), &Session{client, cmd, f, config}, args)
}

// Print writes an answer as the API does, or what text prints.
func (s *Session) Print(answer any, text func(*output.Printer)) error {
	if *s.Flags.Output == output.Text {
		return s.Flags.Output.Print(s.Cmd, answer, text)
	}
	body, err := wire.Append(wire.JSON, nil, answer)
	if err != nil {
		return err
	}
	e := output.Indented(s.Cmd.OutOrStdout())
	e.SetEscapeHTML(false)
	return e.Encode(json.RawMessage(body))
}

// Report prints the answer of a call, or returns its error.
func (s *Session) Report(answer any, err error, text func(*output.Printer)) error {
	if err != nil {
		return err
	}
	return s.Print(answer, text)
}

// OwnSession connects to a node of this process as the owner of its data directory, whatever the environment and the profiles say.
// It uses fallback where the directory's file system has no sockets. The caller closes the session.
func OwnSession(cmd *cobra.Command, dataDir string, fallback api.ClientConfig) (*Session, error) {
	f := &Flags{Output: new(output.Text), Login: LoginFlags{command: cmd, DataDir: dataDir}}
	c := fallback
	if f.Login.asOwner(&c) != nil {
		f.Login.DataDir = ""
	}
	f.Endpoints = c.Endpoints
	client, err := api.NewClient(c)
	return &Session{client, cmd, f, c}, err
}
