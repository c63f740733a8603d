package settings

import (
	"context"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/deployment"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/storeio/storeretry"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

var clusterIDText = regexp.MustCompile(`^[0-9a-f]{32}$`)

// IsClusterID reports whether text has the form of a cluster's id, as it stands in the keys of objects.
func IsClusterID(text string) bool { return clusterIDText.MatchString(text) }

// OpenObjects opens the store for a command that makes many requests, of which none may fail. It replaces the command's context.
func OpenObjects(cmd *cobra.Command) (*objectstore.Lazy, error) {
	cmd.SetContext(storeretry.Patient(cmd.Context()))
	return openStore(cmd)
}

// openStore opens the store that flags, environment and file name.
func openStore(cmd *cobra.Command) (*objectstore.Lazy, error) {
	l, err := LoadStore(cmd)
	if err != nil {
		return nil, err
	}
	return OpenLoadedStore(cmd.Context(), l)
}

// LoadStore is Load for a command that needs only the object store. It rejects a store that cannot hold objects of a cluster.
func LoadStore(cmd *cobra.Command) (*config.Loaded, error) {
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err == nil {
		output.PrintWarnings(cmd, l.InputWarnings)
		err = l.ValidateObjectStore()
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	const remedy = "add --config with a node's configuration file, or --object.store.url"
	switch l.ObjectStore.Type {
	case server.NoObjectStore:
		return nil, cli.Usagef("object.store.type: no object store is configured, and this command accesses the store directly; " + remedy)
	case objectstore.TypeMemory:
		return nil, cli.Usagef("object.store.type: this command cannot access the memory of another process; " + remedy)
	}
	return l, nil
}

// OpenLoadedStore opens the object store of a configuration, and checks that it is ready.
func OpenLoadedStore(ctx context.Context, l *config.Loaded) (*objectstore.Lazy, error) {
	objects, err := l.LazyObjectStore()
	if err != nil {
		return nil, err
	}
	return objects, objects.Ready(ctx)
}

// StoreKeyPrefix begins the keys of the object store.
const StoreKeyPrefix = "object.store."

// OfStore are the URL, and the keys that it does not imply.
func OfStore(c config.Config) (settings []deployment.Setting) {
	implied := config.Default()
	implied.ObjectStore.URL = c.ObjectStore.URL
	implied.ResolveObjectStore()
	implied.ObjectStore.URL, implied.ObjectSecretFile = "", c.ObjectSecretFile
	for _, k := range config.Keys {
		if strings.HasPrefix(k.Name, StoreKeyPrefix) && k.Value(&c) != k.Value(&implied) {
			settings = append(settings, deployment.Setting{Key: k.Name, Value: k.Value(&c)})
		}
	}
	return settings
}
