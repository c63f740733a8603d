package main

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
	"github.com/cpnode/cpnode/internal/clientconfig"
	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/internal/ownersocket"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/ops"
)

// loginFlags say who gives a command. No flag takes a secret itself, since every process could read it.
type loginFlags struct {
	command                                *cobra.Command
	user, passwordFile, tokenFile, dataDir string
	password, token                        string // once it was read
}

func (l *loginFlags) add(c *cobra.Command) {
	l.command = c
	c.Flags().StringVarP(&l.user, "user", "u", textfile.Getenv(config.UserEnv), "log in as this user; env "+config.UserEnv)
	c.Flags().StringVar(&l.passwordFile, "password-file", textfile.Path(os.Getenv(config.PasswordFileEnv)),
		"file with the password of --user, instead of a prompt; env "+
			config.PasswordFileEnv)
	c.Flags().StringVar(&l.tokenFile, "token-file", textfile.Path(os.Getenv(config.TokenFileEnv)),
		"log in with the token in this file; env "+config.TokenFileEnv)
}

func (l *loginFlags) addDataDir(c *cobra.Command) {
	c.Flags().StringVar(&l.dataDir, "data-dir", "", "connect to the node running in this data directory as its owner, with all permissions")
}

// configure has a client log in. A flag goes before what the environment says.
func (l *loginFlags) configure(c *api.ClientConfig) (err error) {
	flags := l.command.Flags()
	switch {
	case l.dataDir != "" && flags.Changed("endpoints"):
		return usagef("--data-dir, --endpoints: use only one of them")
	case flags.Changed("user") && flags.Changed("token-file"):
		return usagef("--user, --token-file: use only one of them")
	case l.dataDir != "":
		return l.asOwner(c)
	case l.tokenFile != "" && !flags.Changed("user"):
		c.Token, err = l.readToken()
	case l.user != "":
		if l.password == "" {
			if l.password, err = l.readPassword(); err == nil && l.passwordFile != "" {
				l.settlePassword(*c)
			}
		}
		c.User, c.Password = l.user, l.password
	case flags.Changed("password-file"):
		return usagef("--password-file: is the login password and requires --user; a new password is read from standard input")
	}
	return err
}

// reload makes a long-running client log in with the token or password that is in the file now. A pipe was read to its
// end, so only a regular file is followed.
func (l *loginFlags) reload(c *api.ClientConfig, logger *slog.Logger) error {
	path, first := l.passwordFile, c.Password
	if c.Token != "" {
		path, first = l.tokenFile, c.Token
	}
	if info, err := os.Stat(path); first == "" || err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no file to follow
	}
	secret, err := keyfiles.WatchSecret("the login to the control plane", logger, path, func(content []byte) (string, error) {
		line, err := secretIn(bytes.NewReader(content))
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
func (l *loginFlags) readToken() (_ string, err error) {
	if l.token == "" {
		l.token, err = secretInFile("--token-file", l.tokenFile)
		l.token = textfile.Value(l.token)
	}
	return l.token, err
}

// oauthToken follows --token-file, so that a long command outlasts its first token. It returns nil unless that is a JWT.
func (l *loginFlags) oauthToken() (clientconfig.TokenSource, error) {
	first, err := l.readToken()
	if err != nil || !oauth.IsJWT(first) {
		return nil, err
	}
	c := api.ClientConfig{Token: first, CurrentSecret: func() string { return first }}
	err = l.reload(&c, slog.New(slog.DiscardHandler))
	return func(context.Context) (string, error) { return c.CurrentSecret(), nil }, err
}

func (l *loginFlags) readPassword() (string, error) {
	if l.passwordFile != "" {
		return secretInFile("--password-file", l.passwordFile)
	}
	if terminal := terminalOf(l.command); terminal != nil {
		return askSecret(l.command, terminal, "Password for "+l.user)
	}
	return "", usagef("--user: cannot prompt for the password without a terminal: use --password-file")
}

// settlePassword trims the password from a file, unless the cluster accepts it with its spaces, as earlier
// releases sent it.
func (l *loginFlags) settlePassword(c api.ClientConfig) {
	trimmed := textfile.Value(l.password)
	if trimmed == l.password || trimmed == "" {
		return
	}
	c.User, c.Password = l.user, l.password
	client, err := api.NewClient(c)
	if err != nil {
		return // the command reports it
	}
	defer client.Close()
	if _, err := client.ListUsers(l.command.Context(), &ops.ListUsersRequest{}); ops.HasCode(err, ops.Unauthenticated) {
		l.password = trimmed
	}
}

func (l *loginFlags) asOwner(c *api.ClientConfig) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return ownersocket.Dial(ctx, l.dataDir) }
	conn, err := dial(l.command.Context(), "", "")
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("--data-dir: only the owner of %s may do this: use sudo", l.dataDir)
	case err != nil:
		return fmt.Errorf("--data-dir: no node is running in %s: start it first (%w)", l.dataDir, err)
	}
	c.Endpoints, c.TLS, c.HTTP = []string{"http://localhost"}, nil, &http.Client{Transport: &http.Transport{DialContext: dial}}
	return conn.Close()
}
