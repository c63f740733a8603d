package config

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

var (
	// variable matches what a shell, Compose or Kubernetes would have expanded.
	variable = regexp.MustCompile(`\$\{[^}]*\}|\$\([A-Za-z_]\w*\)|\$[A-Z_][A-Z0-9_]+`)
	// shellSyntax matches the quotes and comments that a shell removes, but `docker run --env-file` does not.
	shellSyntax = regexp.MustCompile(`^".*"$|^'.*'$|\s#`)
)

// setFromFile sets a key from YAML, in which variables stay literal.
func (l *Loaded) setFromFile(k Key, text, origin string) error {
	var doubt string
	if name := variable.FindString(text); name != "" {
		doubt = fmt.Sprintf("%s is taken literally: variables are not expanded in the file; set %s instead", name, k.Env())
	}
	return l.setWithDoubt(k, text, origin, doubt)
}

// setFromEnv sets a key from its variable, trimmed unless data already lies under the untrimmed name.
func (l *Loaded) setFromEnv(k Key, raw string) error {
	text, doubt := textfile.Value(raw), ""
	switch {
	case k.allowed() == pathAllowed && textfile.Path(raw) != text:
		text, doubt = raw, fmt.Sprintf("%q exists and is used untrimmed; rename it to %q", raw, text)
	case strings.ContainsAny(text, "\r\n"):
		doubt = fmt.Sprintf("%q has more than one line; save the .env file with LF line endings", text)
	case shellSyntax.MatchString(text):
		doubt = fmt.Sprintf("the quotes or the comment in %q are part of the value; remove them", text)
	}
	if err := l.setWithDoubt(k, text, k.Env(), doubt); err != nil {
		return err
	}
	if k.Name == prefixKey && text != raw {
		l.ObjectStore.UntrimmedPrefix = raw
	}
	return nil
}

// setWithDoubt adds doubt, if any, to the error of a rejected value, and to InputWarnings for an accepted one.
func (l *Loaded) setWithDoubt(k Key, text, origin, doubt string) error {
	err := l.set(k, text, origin)
	switch {
	case doubt == "":
		return err
	case err != nil:
		return fmt.Errorf("%w (%s)", err, doubt)
	}
	l.InputWarnings = append(l.InputWarnings, fmt.Sprintf("%s: %s: %s", origin, k.Name, doubt))
	return nil
}
