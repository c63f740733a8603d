package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/textfile"
)

// secretIn is the one line of a file or a pipe, however it was saved. It keeps the spaces around that line, because
// a password may have them: see loginFlags.settlePassword.
func secretIn(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, 2*oauth.MaxTokenBytes))
	if err == nil {
		data, err = textfile.Text(data)
	}
	if err != nil {
		return "", err
	}
	if line := strings.TrimRight(string(data), "\r\n"); line != "" && !strings.ContainsAny(line, "\r\n") {
		return line, nil
	}
	return textfile.Secret(data)
}

func secretInFile(flag, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	defer f.Close() //nolint:errcheck // it was only read
	secret, err := secretIn(f)
	if err != nil {
		return "", fmt.Errorf("%s: %s %w", flag, path, err)
	}
	return secret, nil
}

// terminalOf is the standard input where a person types it, else nil.
func terminalOf(cmd *cobra.Command) *os.File {
	if f, ok := cmd.InOrStdin().(*os.File); ok && isTerminal(f) {
		return f
	}
	return nil
}

// askSecret reads a line without showing it. The terminal shows what is typed again after Ctrl-C, too.
func askSecret(cmd *cobra.Command, terminal *os.File, question string) (string, error) {
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s: ", question)
	defer fmt.Fprintln(cmd.ErrOrStderr())
	secret, err := awaitInput(cmd.Context(), func() (string, error) {
		typed, err := term.ReadPassword(fd)
		return string(typed), err
	})
	return secret, errors.Join(err, term.Restore(fd, before))
}

// newPassword asks a person twice, and takes it from the standard input of a script.
func newPassword(cmd *cobra.Command, user string) (string, error) {
	terminal := terminalOf(cmd)
	if terminal == nil {
		password, err := awaitInput(cmd.Context(), func() (string, error) { return secretIn(cmd.InOrStdin()) })
		if err != nil {
			return "", fmt.Errorf("the password on standard input %w", err)
		}
		if textfile.Value(password) != password {
			fmt.Fprintln(cmd.ErrOrStderr(), "note: the spaces around the password are part of it")
		}
		return password, nil
	}
	password, err := askSecret(cmd, terminal, "New password for "+user)
	if err != nil {
		return "", err
	}
	again, err := askSecret(cmd, terminal, "Repeat the password")
	if err == nil && again != password {
		err = errors.New("the passwords do not match: nothing was changed")
	}
	return password, err
}
