package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// CheckFiles verifies that the files which the configuration names exist and are valid. It contacts no other machine.
func (c *Config) CheckFiles(ctx context.Context) (err error) {
	if err := cmp.Or(c.checkKeyFiles(), c.checkAdminFiles(), c.checkOAuthFiles(), c.checkClientFiles(), c.checkAuditLogFile()); err != nil {
		return err
	}
	store, err := c.LazyObjectStore()
	if err != nil || store == nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if c.namedStore().Type == objectstore.TypeDirectory {
		if err := store.Ready(ctx); err != nil {
			if c.ObjectStore.URL != "" {
				return fmt.Errorf("object.store.url: %w", err)
			}
			return fmt.Errorf("object.store.directory: %w", err)
		}
	}
	return nil
}

// checkKeyFiles is stricter than Start: it rejects an expired certificate.
func (c *Config) checkKeyFiles() error {
	node, silent := c.raftConfig(), slog.New(slog.DiscardHandler)
	if _, err := peer.NewSecurity(peer.TLSFiles{}, node.RaftSecretFile, silent); err != nil {
		return fmt.Errorf("raft.secret.file: %w", err)
	}
	for _, t := range append([]TLS{c.TLS}, c.servedTLS()...) {
		keys, err := t.files().Read()
		if err != nil {
			return c.explainTLSFiles(t, err)
		}
		if _, err := c.checkSuites(t, keys); err != nil {
			return err
		}
	}
	_, err := keyfiles.Files(node.RaftTLS).Read()
	if err == nil {
		_, err = node.Security().Open(silent)
	}
	if err != nil {
		return fmt.Errorf("raft.tls.*: %w", err)
	}
	return nil
}
