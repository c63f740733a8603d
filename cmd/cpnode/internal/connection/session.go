package connection

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/registry/serde"
)

// Session is a command under way, with its client.
type Session struct {
	*api.Client
	Cmd   *cobra.Command
	Flags *Flags

	config   api.ClientConfig // of Client
	registry *serde.Client    // nil before the first call of nodesRegistry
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
	s := &Session{Client: client, Cmd: cmd, Flags: f, config: config}
	defer s.closeRegistry()
	return act(cmd.Context(), s, args)
}

func (s *Session) closeRegistry() {
	if s.registry != nil {
		s.registry.Close()
	}
}

// TopicPlanner returns a planner that waits for the user's mutation quota, as a Kafka client does. It reports the first wait, and each
// later one that is long.
func (s *Session) TopicPlanner() *topicadmin.Planner {
	const longWait = 10 * time.Second
	hasWaited := false
	onThrottle := func(wait time.Duration) {
		if !hasWaited || wait >= longWait {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "waiting %s for the quota controller_mutation_rate\n", wait.Round(time.Millisecond))
		}
		hasWaited = true
	}
	return &topicadmin.Planner{Plane: s.Client, Registry: s.nodesRegistry, OnThrottle: onThrottle}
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
	return &Session{Client: client, Cmd: cmd, Flags: f, config: c}, err
}
