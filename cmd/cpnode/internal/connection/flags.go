package connection

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/server"
)

// The defaults of a connection.
const (
	// DefaultEndpoint is where `cpnode dev` serves.
	DefaultEndpoint = "http://" + server.DefaultHTTPAddr
	// Patience is how long a verb tries when no node answers: somebody waits.
	Patience = 5 * time.Second
)

// Flags are what every verb that talks to a cluster takes.
type Flags struct {
	Endpoints []string
	TLS       TLSFlags
	Login     LoginFlags
	profile   profileFlag
	Output    *output.Format
	Patience  time.Duration // for which to try when no node answers
	Attempt   time.Duration // for which an answer may take; 0: as long as any operation's
}

// AddFlags gives a command -o and the flags that select a cluster and log in to it.
func AddFlags(c *cobra.Command) *Flags {
	f := &Flags{Output: output.AddFlag(c), Patience: Patience}
	f.AddEndpoints(c, DefaultEndpoint)
	f.Login.addDataDir(c)
	f.profile.add(c)
	cli.MarkConnectionFlags(c, "data-dir", "profile")
	c.ValidArgsFunction = f.completeArgument
	return f
}

// AddEndpoints adds the flags that say where the cluster is, and who calls it.
func (f *Flags) AddEndpoints(c *cobra.Command, endpoints ...string) {
	if list := textfile.Getenv(config.EndpointsEnv); list != "" {
		endpoints = strings.Split(list, ",")
	}
	c.Flags().StringSliceVar(&f.Endpoints, "endpoints", endpoints, "URLs of any nodes of the cluster; env "+config.EndpointsEnv)
	f.TLS.add(c)
	f.Login.add(c)
	cli.MarkConnectionFlags(c, "endpoints", "ca-file", "cert-file", "key-file", "user", "password-file", "token-file")
}

// Connect makes a client that tries for so long when no node answers.
func (f *Flags) Connect(retry time.Duration) (*api.Client, error) {
	c, err := f.ClientConfig(retry)
	if err != nil {
		return nil, err
	}
	return api.NewClient(c)
}

// ClientConfig resolves the flags, the environment and the profile. retry is how long a client tries when no node responds.
func (f *Flags) ClientConfig(retry time.Duration) (c api.ClientConfig, err error) {
	if err := f.ApplyProfile(); err != nil {
		return c, err
	}
	if name := guard.ProfileOf(f.Login.command); name != "" && len(f.Endpoints) == 0 {
		return c, cli.Usagef("profile %s has no endpoints, which this command needs: `%s profile set %s --endpoints URL`",
			name, cli.Program, name)
	}
	for i, url := range f.Endpoints {
		f.Endpoints[i] = strings.TrimSpace(url)
	}
	c = api.DefaultClientConfig(f.Endpoints...)
	c.RetryFor, c.AttemptTimeout = retry, cmp.Or(f.Attempt, c.AttemptTimeout)
	if c.TLS, err = f.TLS.Config(); err != nil {
		return c, err
	}
	if err := f.Login.configure(&c); err != nil {
		return c, err
	}
	err = c.Validate()
	if wrong, ok := errors.AsType[*configerr.Error](err); ok {
		return c, cli.Usage(wrong.Renamed(map[configerr.Name]string{"Endpoints": "--endpoints or " + config.EndpointsEnv}))
	}
	if err != nil {
		return c, err
	}
	if f.Login.DataDir != "" {
		guard.NameCluster(f.Login.command, "Cluster of "+f.Login.DataDir)
	} else {
		guard.NameClusterAt(f.Login.command, f.Endpoints...)
	}
	idAt := func(ctx context.Context, endpoint string) (string, error) { return clusterIDAt(ctx, c, endpoint) }
	return c, checkOneCluster(f.Login.command, "endpoints", c.Endpoints, idAt)
}
