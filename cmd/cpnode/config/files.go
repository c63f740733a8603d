package config

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// Doubts are what is allowed, and most likely not meant.
func (c *Config) Doubts() (doubts []string) {
	for _, p := range c.Node.Peers {
		if p.ID == c.Node.NodeID && hostport.Loopback(c.Node.RaftAddr) && !hostport.Loopback(p.Addr) {
			doubts = append(doubts, fmt.Sprintf("raft.addr: %s is on loopback, but by peers the others reach this node at %s: give raft.addr, unless something forwards to it", c.Node.RaftAddr, p.Addr))
		}
	}
	return append(doubts, c.tlsDoubts()...)
}

// CheckFiles looks whether the files that are named exist and hold what they should. Nothing is asked of other machines.
func (c *Config) CheckFiles(ctx context.Context) (err error) {
	if err := c.checkKeyFiles(); err != nil {
		return err
	}
	store, err := c.LazyObjectStore()
	if err != nil || store == nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if c.ObjectStore.Type == objectstore.TypeDirectory {
		if err := store.Ready(ctx); err != nil {
			return fmt.Errorf("object.store.directory: %w", err)
		}
	}
	return nil
}

// checkKeyFiles is stricter than a node that starts: it refuses a certificate that has ended.
func (c *Config) checkKeyFiles() error {
	node, silent := c.RaftNode(), slog.New(slog.DiscardHandler)
	if _, err := peer.NewSecurity(peer.TLSFiles{}, node.RaftSecretFile, silent); err != nil {
		return fmt.Errorf("raft.secret.file: %w", err)
	}
	if _, err := c.TLS.files().Read(); err != nil {
		return fmt.Errorf("tls.*: %w", err)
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
