package server

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
	"github.com/cpnode/cpnode/registry/serde"
)

// checkClientFiles reads the files with which this process connects to other services. A node reads that of a migration's
// source only when it needs it, so a mistake in it would show much later.
func (c *Config) checkClientFiles() error {
	if path := c.Kafka.MigrationSourceFile; path != "" {
		if err := checkSourceFile(path); err != nil {
			return fmt.Errorf("migration.source.file: %w", err)
		}
	}
	for _, open := range []func() (*serde.Client, error){c.SchemaRegistry.openUIClient, c.Tables.openRegistryClient} {
		client, err := open()
		if err != nil {
			return err
		}
		if client != nil {
			client.Close()
		}
	}
	return nil
}

func checkSourceFile(path string) error {
	file, err := properties.ReadFile(path)
	if err != nil {
		return err
	}
	if _, err := clientconfig.WithBrokers(file); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// openUIClient returns nil unless the web UI has a registry of its own.
func (r *SchemaRegistry) openUIClient() (*serde.Client, error) {
	if r.UIURL == "" && r.UIClientFile == "" {
		return nil, nil
	}
	other, err := serde.ReadConfig(r.UIClientFile, r.UIURL)
	if err != nil {
		return nil, fmt.Errorf("ui.schema.registry.client.file: %w", err)
	}
	client, err := serde.New(other)
	if err != nil {
		return nil, fmt.Errorf("ui.schema.registry.url: %w", err)
	}
	return client, nil
}
