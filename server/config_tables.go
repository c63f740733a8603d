package server

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/tables"
)

// Tables configures the Iceberg tables of topics.
type Tables struct {
	// StoreURL is where their files lie, in the form of objectstore.Config.URL. Empty is a folder in the cluster's object store.
	StoreURL string
	// RegistryClientFile is a properties file that names another schema registry than the cluster's, with its login.
	RegistryClientFile string
	// CatalogAddr and CatalogTLSAddr are the host:port of a node's listeners that serve only the catalog, without and with TLS.
	// Config.HTTPInsecure applies to CatalogAddr. A broker without disks ignores both.
	CatalogAddr, CatalogTLSAddr string
	// DisableConversion leaves the writing and the maintenance of tables to the other brokers.
	DisableConversion bool
	// Glue publishes the tables to the AWS Glue Data Catalog.
	Glue TableGlue
}

// tableStoreConfig returns the configuration of Tables.StoreURL. On the service of the object store, it has the same endpoint and
// credentials.
func (c *Config) tableStoreConfig() (Config, error) {
	own := objectstore.Config{URL: c.Tables.StoreURL}
	own, err := own.Resolve()
	other := Config{ObjectStore: own, Logger: c.Logger}
	records := c.namedStore()
	if err != nil || own.Type != records.Type || (own.S3.Endpoint != "" && own.S3.Endpoint != records.S3.Endpoint) {
		return other, err
	}
	shared := &other.ObjectStore.S3
	*shared = records.S3
	shared.Bucket = own.S3.Bucket
	shared.Region = cmp.Or(own.S3.Region, records.S3.Region)
	if own.S3.AccessKey != "" && own.S3.AccessKey != records.S3.AccessKey { // another account on Azure
		*shared = own.S3
		return other, nil
	}
	other.ObjectSecretFile = c.ObjectSecretFile
	other.ObjectStore.RenewedAccessKey = records.RenewedAccessKey
	other.ObjectStore.RenewedSecretKey = records.RenewedSecretKey
	return other, nil
}

// LazyTableStore is like LazyObjectStore, for Tables.StoreURL. It returns nil if that is empty.
func (c *Config) LazyTableStore() (*objectstore.Lazy, error) {
	if err := c.validateTables(); err != nil || c.Tables.StoreURL == "" {
		return nil, err
	}
	other, _ := c.tableStoreConfig() // validated
	return other.LazyObjectStore()
}

// tableStoreURL returns how engines reach the tables, or "" if they cannot.
func (c *Config) tableStoreURL() string {
	if c.Tables.StoreURL != "" {
		other, _ := c.tableStoreConfig() // validated
		return strings.TrimSuffix(engineURL(other.ObjectStore), "/")
	}
	if url := engineURL(c.namedStore()); url != "" && c.Objects == nil {
		return url + tables.DefaultPrefix
	}
	return tableoverride.Of(c).StoreURL
}

// engineURL returns what query engines put before the key of an object, or "" for a store that they cannot read.
func engineURL(store objectstore.Config) string {
	switch store.Type {
	case objectstore.TypeS3:
		return "s3://" + store.S3.Bucket + "/" + store.Prefix
	case objectstore.TypeGCS:
		return "gs://" + store.S3.Bucket + "/" + store.Prefix
	case objectstore.TypeAzure:
		account := cmp.Or(store.S3.AccessKey, textfile.Getenv("AZURE_STORAGE_ACCOUNT"))
		return "abfss://" + store.S3.Bucket + "@" + account + ".dfs.core.windows.net/" + store.Prefix
	case objectstore.TypeDirectory:
		if directory, err := filepath.Abs(store.Directory); err == nil {
			return "file://" + strings.TrimSuffix(directory, "/") + "/" + store.Prefix
		}
	}
	return ""
}

func (c *Config) validateTables() error {
	if err := c.Tables.Glue.validate(); err != nil {
		return err
	}
	if c.Tables.StoreURL == "" {
		return nil
	}
	other, err := c.tableStoreConfig()
	if err == nil {
		err = other.validateStoreName()
	}
	if err != nil {
		return fmt.Errorf("table.store.url: %s", strings.TrimPrefix(withKeyNames(err).Error(), "object.store.url: "))
	}
	return nil
}

// openRegistryClient returns nil unless tables have a registry of their own.
func (t *Tables) openRegistryClient() (*serde.Client, error) {
	if t.RegistryClientFile == "" {
		return nil, nil
	}
	var client *serde.Client
	other, err := serde.ReadConfig(t.RegistryClientFile, "")
	if err == nil && len(other.URLs) == 0 {
		err = errors.New("the file must set schema.registry.url")
	}
	if err == nil {
		client, err = serde.New(other)
	}
	if err != nil {
		return nil, fmt.Errorf("table.schema.registry.client.file: %w", err)
	}
	return client, nil
}
