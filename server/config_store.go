package server

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/objectstore"
)

// NoObjectStore is the ObjectStore.Type of a node without a store: another process deletes the objects.
const NoObjectStore = "none"

// openTimeout bounds one attempt to open the object store.
const openTimeout = 30 * time.Second

func (c *Config) hasObjectStore() bool {
	return c.Objects != nil || c.ObjectStore.Type != NoObjectStore
}

// ValidateObjectStore is the part of Validate that concerns the object store.
func (c *Config) ValidateObjectStore() error {
	if !c.hasObjectStore() {
		return nil
	}
	if least := c.FileCleaner.LongestDeletion().Milliseconds(); c.Node.Settings.ForgottenKeyRetentionMs < least {
		return fmt.Errorf("forgotten.key.retention.ms: must be at least %d on a node that deletes objects: a deletion can take that long, and its key must not be reused meanwhile", least)
	}
	if c.Objects != nil {
		return nil
	}
	store := c.ObjectStore
	store.S3.SecretKey = cmp.Or(store.S3.SecretKey, c.ObjectSecretFile) // only its presence is checked
	return withKeyNames(store.Validate())
}

// LazyObjectStore returns the store that ObjectStore names, which is opened on first use, or nil if there is none. It fails if
// the secret file cannot be read. The caller closes the store.
func (c *Config) LazyObjectStore() (*objectstore.Lazy, error) {
	if c.ObjectStore.Type == NoObjectStore {
		return nil, nil
	}
	config := c.ObjectStore
	config.Logger = cmp.Or(config.Logger, c.Logger)
	if c.ObjectSecretFile != "" {
		secret, err := os.ReadFile(c.ObjectSecretFile)
		if err == nil {
			secret, err = textfile.Text(secret)
		}
		if err != nil {
			return nil, fmt.Errorf("object.store.secret.key.file: %w", err)
		}
		config.S3.SecretKey = strings.TrimSpace(string(secret))
	}
	return objectstore.NewLazy(func(ctx context.Context) (objectstore.Store, error) {
		ctx, cancel := context.WithTimeout(ctx, openTimeout)
		defer cancel()
		return objectstore.Open(ctx, config)
	}), nil
}
