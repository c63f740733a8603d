package input

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

// SecretIn is the one line of a file or a pipe, however it was saved. It keeps the spaces around that line, because
// a password may have them: see connection.LoginFlags.settlePassword.
func SecretIn(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, 2*oauth.MaxTokenBytes))
	if err != nil {
		return "", err
	}
	if line := strings.TrimRight(string(textfile.Decode(data)), "\r\n"); line != "" && !strings.ContainsAny(line, "\r\n") {
		return line, nil
	}
	return textfile.Secret(data)
}

// SecretInFile reads the one line of a file. Its errors begin with flag.
func SecretInFile(flag, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	defer f.Close() //nolint:errcheck // it was only read
	secret, err := SecretIn(f)
	if err != nil {
		return "", fmt.Errorf("%s: %s %w", flag, path, err)
	}
	return secret, nil
}

// AskSecret reads a line without showing it. The terminal shows what is typed again after Ctrl-C, too.
func AskSecret(cmd *cobra.Command, terminal *os.File, question string) (string, error) {
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s: ", question)
	defer fmt.Fprintln(cmd.ErrOrStderr())
	secret, err := Await(cmd.Context(), func() (string, error) {
		typed, err := term.ReadPassword(fd)
		return string(typed), err
	})
	return secret, errors.Join(err, term.Restore(fd, before))
}

// NewPassword asks a person twice, and takes it from the standard input of a script.
func NewPassword(cmd *cobra.Command, user string) (string, error) {
	terminal := Terminal(cmd)
	if terminal == nil {
		password, err := Await(cmd.Context(), func() (string, error) { return SecretIn(cmd.InOrStdin()) })
		if err != nil {
			return "", fmt.Errorf("the password on standard input %w", err)
		}
		if textfile.Value(password) != password {
			fmt.Fprintln(cmd.ErrOrStderr(), "note: the spaces around the password are part of it")
		}
		return password, nil
	}
	password, err := AskSecret(cmd, terminal, "New password for "+user)
	if err != nil {
		return "", err
	}
	again, err := AskSecret(cmd, terminal, "Repeat the password")
	if err == nil && again != password {
		err = errors.New("the passwords do not match: nothing was changed")
	}
	return password, err
}
