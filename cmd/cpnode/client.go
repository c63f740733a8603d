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
	profile   profileFlag
	output    *outputFormat
	patience  time.Duration // for which to try when no node answers
	attempt   time.Duration // for which an answer may take; 0: as long as any operation's
}

func addClientFlags(c *cobra.Command) *clientFlags {
	f := &clientFlags{output: addOutputFlag(c), patience: patience}
	f.addEndpoints(c, defaultEndpoint)
	f.login.addDataDir(c)
	f.profile.add(c)
	markConnectionFlags(c, "data-dir", "profile")
	c.ValidArgsFunction = f.completeArgument
	return f
}

// addEndpoints adds the flags that say where the cluster is, and who calls it.
func (f *clientFlags) addEndpoints(c *cobra.Command, endpoints ...string) {
	if list := textfile.Getenv(config.EndpointsEnv); list != "" {
		endpoints = strings.Split(list, ",")
	}
	c.Flags().StringSliceVar(&f.endpoints, "endpoints", endpoints, "URLs of any nodes of the cluster; env "+config.EndpointsEnv)
	f.tls.add(c)
	f.login.add(c)
	markConnectionFlags(c, "endpoints", "ca-file", "cert-file", "key-file", "user", "password-file", "token-file")
}

// connect makes a client that tries for so long when no node answers.
func (f *clientFlags) connect(retry time.Duration) (*api.Client, error) {
	c, err := f.clientConfig(retry)
	if err != nil {
		return nil, err
	}
	return api.NewClient(c)
}

func (f *clientFlags) clientConfig(retry time.Duration) (c api.ClientConfig, err error) {
	if err := f.applyProfile(); err != nil {
		return c, err
	}
	if name := profileOf(f.login.command); name != "" && len(f.endpoints) == 0 {
		return c, usagef("profile %s has no endpoints, which this command needs: `%s profile set %s --endpoints URL`", name, program, name)
	}
	for i, url := range f.endpoints {
		f.endpoints[i] = strings.TrimSpace(url)
	}
	c = api.DefaultClientConfig(f.endpoints...)
	c.RetryFor, c.AttemptTimeout = retry, cmp.Or(f.attempt, c.AttemptTimeout)
	if c.TLS, err = f.tls.config(); err != nil {
		return c, err
	}
	if err := f.login.configure(&c); err != nil {
		return c, err
	}
	err = c.Validate()
	if wrong, ok := errors.AsType[*configerr.Error](err); ok {
		return c, usageError{wrong.Renamed(map[configerr.Name]string{"Endpoints": "--endpoints or " + config.EndpointsEnv})}
	}
	if err != nil {
		return c, err
	}
	if f.login.dataDir != "" {
		nameCluster(f.login.command, "Cluster of "+f.login.dataDir)
	} else {
		nameClusterAt(f.login.command, f.endpoints...)
	}
	idAt := func(ctx context.Context, endpoint string) (string, error) { return clusterIDAt(ctx, c, endpoint) }
	return c, checkOneCluster(f.login.command, "endpoints", c.Endpoints, idAt)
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

// confirmed asks the person at the terminal, unless --yes has said it. The question names the cluster.
func confirmed(cmd *cobra.Command, yes bool, question string) error {
	if err := interruptedBeforeChange(cmd.Context()); err != nil || yes {
		return err
	}
	if cluster := clusterOf(cmd); cluster != "" {
		question = cluster + ": " + question
	}
	question = printable(question)
	if !canPrompt(cmd) {
		return usagef("%s Cannot prompt for confirmation without a terminal: use --yes", question)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s [y/N] ", question)
	answer, err := awaitInput(cmd.Context(), func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	if err := cmp.Or(interruptedBeforeChange(cmd.Context()), err); err != nil {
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
