package settings

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

// LoadOtherStore is LoadStore for a command's second object store. It reads a configuration file, a URL that replaces the file's
// object.store.url, or both. The command's flags and the CPNODE_ variables describe the first store, so they are ignored.
// Without keys in the file, the store finds the cloud's usual credentials, as the first one does.
func LoadOtherStore(cmd *cobra.Command, file, url string) (*config.Loaded, error) {
	name := cmp.Or(file, "the URL of the other object store") // a URL may hold a secret until it is validated
	flags, err := otherStoreFlags(file, url)
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("%s: %w", name, err))
	}
	l, err := config.Load(config.Default(), flags, nil)
	if err != nil {
		return nil, cli.Usage(err) // it names the file
	}
	output.PrintWarnings(cmd, l.InputWarnings)
	if err := l.ValidateObjectStore(); err != nil {
		return nil, cli.Usage(fmt.Errorf("%s: %w", name, err))
	}
	if t := l.ObjectStore.Type; t == server.NoObjectStore || t == objectstore.TypeMemory {
		return nil, cli.Usagef("%s: object.store.type: %q has no objects; set object.store.url", name, t)
	}
	l.WatchAccessKey(flags, nil)
	return l, nil
}

// otherStoreFlags are the flags of a command line that names only the file and the URL.
func otherStoreFlags(file, url string) (*pflag.FlagSet, error) {
	flags := pflag.NewFlagSet("other store", pflag.ContinueOnError)
	config.AddObjectStoreFlags(flags)
	for name, value := range map[string]string{config.FileFlag: file, StoreKeyPrefix + "url": url} {
		if value == "" {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return nil, err
		}
	}
	return flags, nil
}
