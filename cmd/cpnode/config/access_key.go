package config

import (
	"cmp"
	"os"

	"github.com/spf13/pflag"
)

// WatchAccessKey lets the object store reread object.store.access.key when its secret file changes, so that a running process
// takes up a whole new pair. The arguments are those of Load.
func (l *Loaded) WatchAccessKey(flags *pflag.FlagSet, environ []string) {
	env, _ := parseEnviron(environ) // Load has accepted it
	if path, err := atHome(filePath(flags, env)); err == nil && path != "" && l.ObjectSecretFile != "" {
		l.ObjectStore.RenewedAccessKey = &accessKeyFile{path, flags, environ, l.ObjectStore.S3.AccessKey}
	}
}

type accessKeyFile struct {
	path    string
	flags   *pflag.FlagSet
	environ []string
	first   string
}

// Current falls back on the key of the start. The store tries a pair before it uses it, and warns if that fails.
func (f *accessKeyFile) Current() string {
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return f.first
	}
	l, err := Load(Default(), f.flags, f.environ)
	if err != nil {
		return f.first
	}
	return cmp.Or(l.ObjectStore.S3.AccessKey, f.first)
}
