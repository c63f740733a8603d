package server

import (
	"path/filepath"

	"github.com/cpnode/cpnode/access/oauth"
)

// oauthKeysFile is where a node keeps the provider's public keys, in its data directory.
const oauthKeysFile = "oauth-keys.json"

func (s *Server) openOAuth() error {
	return s.newVerifier(filepath.Join(s.config.Node.DataDir, oauthKeysFile))
}

// openOAuth keeps no file: until the broker reaches the provider, it has the keys of the node that feeds it.
func (b *Broker) openOAuth() error { return b.newVerifier("") }

func (h *host) newVerifier(cacheFile string) (err error) {
	if h.config.OAuth.Enabled() {
		h.verifier, err = oauth.New(h.config.OAuth, cacheFile, h.logger)
	}
	return err
}

func (c *Config) checkOAuthFiles() (err error) {
	if c.OAuth.Enabled() {
		_, err = oauth.New(c.OAuth, "", nil)
	}
	return err
}

// refreshOAuthKeys must follow the opening of a node, whose data directory must begin empty.
func (h *host) refreshOAuthKeys() error {
	if h.verifier != nil {
		h.background(h.verifier.Run)
	}
	return nil
}
