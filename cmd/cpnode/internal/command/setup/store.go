package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/deployment"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

// serviceStoreDir is where cpnode.service may write, besides its data directory.
const serviceStoreDir = "/srv/cpnode"

// storeToDeploy is the object store of a command's flags, environment and file. local says that the hosts are this machine.
func storeToDeploy(cmd *cobra.Command, local bool) (store deployment.Store, warnings []string, _ error) {
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err == nil {
		err = l.ValidateObjectStore()
	}
	if err != nil {
		return store, nil, cli.Usage(err)
	}
	if t := l.ObjectStore.Type; t == server.NoObjectStore || t == objectstore.TypeMemory {
		return store, nil, cli.Usagef("--object.store.url: is required, such as s3://records/prod, or file://%s for a shared directory",
			serviceStoreDir)
	}
	if l.ObjectSecretFile != "" {
		if store.Secret, err = input.SecretInFile("object.store.secret.key.file", l.ObjectSecretFile); err != nil {
			return store, nil, cli.Usage(err)
		}
		store.Secret = textfile.Value(store.Secret)
	}
	warnings = append(l.InputWarnings, ignoredKeys(l)...)
	if l.ObjectStore.Type == objectstore.TypeDirectory {
		if !local && !filepath.IsAbs(l.ObjectStore.Directory) {
			return store, nil, cli.Usagef("object.store.directory: must be an absolute path on the hosts, such as %s", serviceStoreDir)
		}
		if l.ObjectStore.URL == "" {
			if l.ObjectStore.Directory, err = filepath.Abs(l.ObjectStore.Directory); err != nil {
				return store, nil, err
			}
		}
		warnings = append(warnings, directoryWarnings(l.ObjectStore.Directory, local)...)
	}
	store.Settings = settings.OfStore(l.Config)
	return store, warnings, nil
}

func ignoredKeys(l *config.Loaded) (warnings []string) {
	for _, k := range config.Keys {
		if origin := l.Origins[k.Name]; origin != "default" && !strings.HasPrefix(k.Name, settings.StoreKeyPrefix) {
			warnings = append(warnings,
				fmt.Sprintf("%s: init accepts only the object store keys: add %s to each cpnode.yaml", origin, k.Name))
		}
	}
	return warnings
}

func directoryWarnings(dir string, local bool) []string {
	if local {
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return []string{fmt.Sprintf("the object store %s is not a directory: create it before you start the nodes", dir)}
		}
		return nil
	}
	if !strings.HasPrefix(filepath.Clean(dir)+"/", serviceStoreDir+"/") {
		return []string{fmt.Sprintf("the service may write only below %s: add ReadWritePaths=%s with systemctl edit", serviceStoreDir, dir)}
	}
	return nil
}
