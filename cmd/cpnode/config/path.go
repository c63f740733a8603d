package config

import (
	"os"
	"path/filepath"
	"strings"
)

// pathAllowed is the allowed of every key that names a file or directory.
const pathAllowed = "path"

// path is the name of a file or directory.
func path(to *string) value { return bind(to, "string", pathAllowed, asWritten, atHome) }

// atHome puts the home directory for a ~ at the beginning, which only a shell would do. What lies in a directory
// that is called ~ is found there, as releases that knew no home left it.
func atHome(text string) (string, error) {
	rest, short := strings.CutPrefix(text, "~")
	if !short || rest != "" && !os.IsPathSeparator(rest[0]) {
		return text, nil
	}
	if _, err := os.Lstat(text); err == nil {
		return text, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(home, rest), nil
}

// configDir begins a path in a configuration file that is relative to that file. A plain relative path is relative to the
// working directory.
const configDir = "${config.dir}"

// besideFile resolves configDir in the value that file has for k.
func besideFile(k Key, text, file string) (string, error) {
	rest, relative := strings.CutPrefix(text, configDir)
	if !relative || k.allowed() != pathAllowed || rest != "" && !os.IsPathSeparator(rest[0]) {
		return text, nil
	}
	return filepath.Abs(filepath.Join(filepath.Dir(file), rest))
}
