package connection

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/internal/net/ownersocket"
	"github.com/cpnode/cpnode/ops"
)

// LoginFlags say who gives a command. No flag takes a secret itself, since every process could read it.
type LoginFlags struct {
	command                                *cobra.Command
	User, passwordFile, TokenFile, DataDir string
	password, token                        string // once it was read
}

func (l *LoginFlags) add(c *cobra.Command) {
	l.command = c
	c.Flags().StringVarP(&l.User, "user", "u", textfile.Getenv(config.UserEnv), "log in as this user; env "+config.UserEnv)
	c.Flags().StringVar(&l.passwordFile, "password-file", textfile.Path(os.Getenv(config.PasswordFileEnv)),
		"file with the password of --user, instead of a prompt; env "+
			config.PasswordFileEnv)
	c.Flags().StringVar(&l.TokenFile, "token-file", textfile.Path(os.Getenv(config.TokenFileEnv)),
		"log in with the token in this file; env "+config.TokenFileEnv)
}

func (l *LoginFlags) addDataDir(c *cobra.Command) {
	c.Flags().StringVar(&l.DataDir, "data-dir", "", "connect to the node running in this data directory as its owner, with all permissions")
}

// configure has a client log in. A flag goes before what the environment says.
func (l *LoginFlags) configure(c *api.ClientConfig) (err error) {
	flags := l.command.Flags()
	switch {
	case l.DataDir != "" && flags.Changed("endpoints"):
		return cli.Usagef("--data-dir, --endpoints: use only one of them")
	case flags.Changed("user") && flags.Changed("token-file"):
		return cli.Usagef("--user, --token-file: use only one of them")
	case l.DataDir != "":
		return l.asOwner(c)
	case l.TokenFile != "" && !flags.Changed("user"):
		c.Token, err = l.readToken()
	case l.User != "":
		if l.password == "" {
			if l.password, err = l.readPassword(); err == nil && l.passwordFile != "" {
				l.settlePassword(*c)
			}
		}
		c.User, c.Password = l.User, l.password
	case flags.Changed("password-file"):
		return cli.Usagef("--password-file: is the login password and requires --user; a new password is read from standard input")
	}
	return err
}

// Reload makes a long-running client log in with the token or password that is in the file now. A pipe was read to its
// end, so only a regular file is followed.
func (l *LoginFlags) Reload(c *api.ClientConfig, logger *slog.Logger) error {
	path, first := l.passwordFile, c.Password
	if c.Token != "" {
		path, first = l.TokenFile, c.Token
	}
	if info, err := os.Stat(path); first == "" || err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no file to follow
	}
	secret, err := keyfiles.WatchSecret("the login to the control plane", logger, path, func(content []byte) (string, error) {
		line, err := input.SecretIn(bytes.NewReader(content))
		if line != first { // which may be a password with its spaces
			line = textfile.Value(line)
		}
		return line, err
	})
	if err == nil {
		c.CurrentSecret = secret.Current
	}
	return err
}

// readToken reads the file once, since it may be a pipe.
func (l *LoginFlags) readToken() (_ string, err error) {
	if l.token == "" {
		l.token, err = input.SecretInFile("--token-file", l.TokenFile)
		l.token = textfile.Value(l.token)
	}
	return l.token, err
}

// OAuthToken follows --token-file, so that a long command outlasts its first token. It returns nil unless that is a JWT.
func (l *LoginFlags) OAuthToken() (clientconfig.TokenSource, error) {
	first, err := l.readToken()
	if err != nil || !oauth.IsJWT(first) {
		return nil, err
	}
	c := api.ClientConfig{Token: first, CurrentSecret: func() string { return first }}
	err = l.Reload(&c, slog.New(slog.DiscardHandler))
	return func(context.Context) (string, error) { return c.CurrentSecret(), nil }, err
}

func (l *LoginFlags) readPassword() (string, error) {
	if l.passwordFile != "" {
		return input.SecretInFile("--password-file", l.passwordFile)
	}
	if terminal := input.Terminal(l.command); terminal != nil {
		return input.AskSecret(l.command, terminal, "Password for "+l.User)
	}
	return "", cli.Usagef("--user: cannot prompt for the password without a terminal: use --password-file")
}

// settlePassword trims the password from a file, unless the cluster accepts it with its spaces, as earlier
// releases sent it.
func (l *LoginFlags) settlePassword(c api.ClientConfig) {
	trimmed := textfile.Value(l.password)
	if trimmed == l.password || trimmed == "" {
		return
	}
	c.User, c.Password = l.User, l.password
	client, err := api.NewClient(c)
	if err != nil {
		return // the command reports it
	}
	defer client.Close()
	if _, err := client.ListUsers(l.command.Context(), &ops.ListUsersRequest{}); ops.HasCode(err, ops.Unauthenticated) {
		l.password = trimmed
	}
}

func (l *LoginFlags) asOwner(c *api.ClientConfig) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return ownersocket.Dial(ctx, l.DataDir) }
	conn, err := dial(l.command.Context(), "", "")
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("--data-dir: only the owner of %s may do this: use sudo", l.DataDir)
	case err != nil:
		return fmt.Errorf("--data-dir: no node is running in %s: start it first (%w)", l.DataDir, err)
	}
	c.Endpoints, c.TLS, c.HTTP = []string{"http://localhost"}, nil, &http.Client{Transport: &http.Transport{DialContext: dial}}
	return conn.Close()
}
