package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/nodenote"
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

// oauthSettings returns, as KEY=VALUE, the settings that decide which tokens are accepted and as whom. The leader compares them.
func (c *Config) oauthSettings() []string {
	o := &c.OAuth
	if !o.Enabled() {
		return []string{}
	}
	set := func(values []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(values))), ",")
	}
	return []string{
		oauthSetting("expected.issuer", o.Issuer),
		oauthSetting("expected.audience", set(o.Audiences)),
		oauthSetting("expected.client.id", set(o.ClientIDs)),
		oauthSetting("check.access.token.type", strconv.FormatBool(o.AccessTokensOnly)),
		oauthSetting("sub.claim.name", o.SubjectClaim),
		oauthSetting("groups.claim.name", o.GroupsClaim),
		oauthSetting("groups.claim.required", strconv.FormatBool(o.GroupsClaimRequired)),
		oauthSetting("shared.names", cmp.Or(o.SharedNames, oauth.SharedNamesAuto)),
		reportedSetting("super.users", set(c.SuperPrincipals())),
	}
}

func oauthSetting(name, value string) string { return reportedSetting("sasl.oauthbearer."+name, value) }

// reportedSetting replaces a long value by its hash, so that it fits into a health report.
func reportedSetting(key, value string) string {
	const maxValueBytes = 256
	if len(value) > maxValueBytes {
		value = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
	}
	return key + "=" + value
}

// borrowInterval is how often a node without the provider's keys asks the other nodes for theirs.
const borrowInterval = time.Second

// borrowOAuthKeys lets an empty node accept tokens while the provider is unavailable.
func (s *Server) borrowOAuthKeys() error {
	if s.verifier == nil {
		return nil
	}
	s.background(func(ctx context.Context) {
		for sleep.For(ctx, borrowInterval) == nil && s.verifier.Export() == nil {
			s.seedFromNotes(ctx)
		}
	})
	return nil
}

func (s *Server) seedFromNotes(ctx context.Context) {
	notes := s.node.Notes(ctx)
	for _, node := range slices.Sorted(maps.Keys(notes)) {
		var note nodenote.OAuth
		if json.Unmarshal(notes[node], &note) == nil && s.verifier.Seed(note.Keys) {
			s.logger.Info("fetched the keys of the OAuth provider from another node", "from", node)
			return
		}
	}
}
