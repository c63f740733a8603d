package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/objectstore"
	_ "github.com/cpnode/cpnode/objectstore/azure" // azblob://
	_ "github.com/cpnode/cpnode/objectstore/gcs"   // gs://
)

// NoObjectStore is the ObjectStore.Type of a node without a store: another process deletes the objects.
const NoObjectStore = "none"

// openTimeout bounds one attempt to open the object store.
const openTimeout = 30 * time.Second

func (c *Config) hasObjectStore() bool {
	return c.Objects != nil || c.namedStore().Type != NoObjectStore
}

// namedStore is ObjectStore with the fields that its URL implies. The default type, NoObjectStore, yields to a URL.
// An invalid URL is left to Validate.
func (c *Config) namedStore() objectstore.Config {
	store := c.ObjectStore
	if store.URL != "" && store.Type == NoObjectStore {
		store.Type = ""
	}
	if resolved, err := store.Resolve(); err == nil {
		return resolved
	}
	return store
}

// ResolveObjectStore sets the fields of ObjectStore that its URL implies, such as Type. Start calls it.
func (c *Config) ResolveObjectStore() {
	if store := c.namedStore(); store.Type != "" {
		c.ObjectStore = store
	}
}

// ValidateObjectStore is the part of Validate that concerns the object store.
func (c *Config) ValidateObjectStore() error {
	if err := c.validateTables(); err != nil || !c.hasObjectStore() {
		return err
	}
	if least := c.FileCleaner.LongestDeletion().Milliseconds(); c.Node.Settings.ForgottenKeyRetentionMs < least {
		return fmt.Errorf("forgotten.key.retention.ms: must be at least %d on a node that deletes objects: "+
			"a deletion can take that long, and its key must not be reused meanwhile", least)
	}
	return cmp.Or(c.validateDeadAge(), c.validateStoreName())
}

// validateDeadAge leaves a quarter of the bound for an emptied object to be deleted. It accepts any window under the default bound.
func (c *Config) validateDeadAge() error {
	grace := c.FileCleaner.Retention
	if c.Archive.Enable {
		grace = max(grace, c.ArchiveWindow)
	}
	if age, least := c.Merge.MaxDeadAge, 4*(grace+c.FileCleaner.Interval+c.Merge.Interval); age > 0 && age < least {
		return fmt.Errorf("reclaim.max.dead.age.ms: must be 0 or at least %d, since an emptied object is kept for %s: "+
			"raise it, or lower file.cleaner.retention.period.ms and file.cleaner.interval.ms", least.Milliseconds(), grace)
	}
	return nil
}

func (c *Config) validateStoreName() error {
	if c.Objects != nil {
		return nil
	}
	store := c.namedStore()
	store.S3.SecretKey = cmp.Or(store.S3.SecretKey, c.ObjectSecretFile) // only its presence is checked
	return withKeyNames(store.Validate())
}

// LazyObjectStore returns the store that ObjectStore names, which is opened on first use, or nil if there is none. It fails if
// the secret file cannot be read. The caller closes the store.
func (c *Config) LazyObjectStore() (*objectstore.Lazy, error) {
	if c.namedStore().Type == NoObjectStore {
		return nil, nil
	}
	config, err := c.ObjectStoreWithSecret()
	if err != nil {
		return nil, err
	}
	return objectstore.NewLazy(func(ctx context.Context) (objectstore.Store, error) {
		ctx, cancel := context.WithTimeout(ctx, openTimeout)
		defer cancel()
		return objectstore.Open(ctx, config)
	}), nil
}

// ObjectStoreWithSecret returns ObjectStore with the fields that its URL implies, and with the secret key from ObjectSecretFile.
func (c *Config) ObjectStoreWithSecret() (objectstore.Config, error) {
	config := c.namedStore()
	config.Logger = cmp.Or(config.Logger, c.Logger)
	if c.ObjectSecretFile != "" {
		logger := cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
		secret, err := keyfiles.WatchSecret("the object store", logger, c.ObjectSecretFile, textfile.Secret)
		if err != nil {
			return config, fmt.Errorf("object.store.secret.key.file: %w", err)
		}
		config.S3.SecretKey, config.RenewedSecretKey = secret.Current(), secret
	}
	return config, nil
}
