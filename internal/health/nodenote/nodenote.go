// Package nodenote has the part of a node's note that package api writes and package server reads. A note is what a node tells the
// others about itself outside the Raft log. Its JSON is a format between releases.
package nodenote

// OAuth serves a node that joins while the OAuth provider is unavailable.
type OAuth struct {
	// Keys are the provider's public keys, as oauth.Verifier exports them.
	Keys []byte `json:"oauth_keys,omitempty"`
}

// maxKeyBytes leaves room for the rest of a note. It is enough for 20 RSA keys of 4096 bits.
const maxKeyBytes = 16 << 10

// WithKeys returns the part for a key set, which is empty if that is too large.
func WithKeys(keys []byte) OAuth {
	if len(keys) > maxKeyBytes {
		return OAuth{}
	}
	return OAuth{Keys: keys}
}
