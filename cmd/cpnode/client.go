package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

const (
	// defaultEndpoint is where `cpnode dev` serves.
	defaultEndpoint = "http://" + server.DefaultHTTPAddr
	// patience is how long a verb tries when no node answers: somebody waits.
	patience = 5 * time.Second
)

// clientFlags are what every verb that talks to a cluster takes.
type clientFlags struct {
	endpoints []string
	tls       tlsFlags
	login     loginFlags
	output    *outputFormat
	patience  time.Duration // for which to try when no node answers
	attempt   time.Duration // for which an answer may take; 0: as long as any operation's
}

func addClientFlags(c *cobra.Command) *clientFlags {
	f := &clientFlags{output: addOutputFlag(c), patience: patience}
	endpoints := []string{defaultEndpoint}
	if list := textfile.Getenv(config.EndpointsEnv); list != "" {
		endpoints = strings.Split(list, ",")
	}
	c.Flags().StringSliceVar(&f.endpoints, "endpoints", endpoints, "URLs of any nodes of the cluster; env "+config.EndpointsEnv)
	f.tls.add(c)
	f.login.add(c)
	c.ValidArgsFunction = f.completeArgument
	return f
}

// connect makes a client that tries for so long when no node answers.
func (f *clientFlags) connect(retry time.Duration) (*api.Client, error) {
	for i, url := range f.endpoints {
		f.endpoints[i] = strings.TrimSpace(url)
	}
	secure, err := f.tls.config()
	if err != nil {
		return nil, err
	}
	c := api.DefaultClientConfig(f.endpoints...)
	c.RetryFor, c.TLS, c.AttemptTimeout = retry, secure, cmp.Or(f.attempt, c.AttemptTimeout)
	if err := f.login.configure(&c); err != nil {
		return nil, err
	}
	client, err := api.NewClient(c)
	if wrong, ok := errors.AsType[*configerr.Error](err); ok {
		return nil, usageError{wrong.Renamed(map[configerr.Name]string{"Endpoints": "--endpoints or " + config.EndpointsEnv})}
	}
	return client, err
}

// refused is the error of an item, nil for NONE.
func refused(what string, code ops.Code) error {
	if code == ops.None {
		return nil
	}
	return fmt.Errorf("%s: %s", what, code)
}

func addYesFlag(c *cobra.Command) *bool {
	return c.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
}

// confirmed asks the person at the terminal, unless --yes has said it.
func confirmed(cmd *cobra.Command, yes bool, question string) error {
	if yes {
		return nil
	}
	question = printable(question)
	if !canPrompt(cmd) {
		return usagef("%s Cannot prompt for confirmation without a terminal: use --yes", question)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s [y/N] ", question)
	answer, err := awaitInput(cmd.Context(), func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr()) // the question stays on a line of its own
		return err
	}
	if a := strings.ToLower(strings.TrimSpace(answer)); a != "y" && a != "yes" {
		return fmt.Errorf("aborted; nothing was changed")
	}
	return nil
}

func canPrompt(cmd *cobra.Command) bool {
	f, isFile := cmd.InOrStdin().(*os.File)
	return !isFile || isTerminal(f)
}

// awaitInput ends with the context too: whoever presses Ctrl-C at a question wants no further one.
func awaitInput(ctx context.Context, read func() (string, error)) (string, error) {
	type line struct {
		text string
		err  error
	}
	typed := make(chan line, 1)
	go func() {
		text, err := read()
		typed <- line{text, err}
	}()
	select {
	case l := <-typed:
		if errors.Is(l.err, io.EOF) {
			l.err = nil
		}
		return l.text, l.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
