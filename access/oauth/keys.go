package oauth

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	// maxKeys bounds the work for a token that names no key.
	maxKeys = 100
	// minRSABits is required by RFC 7518.
	minRSABits = 2048
	// maxSkipped bounds a line of the log.
	maxSkipped = 10
)

// keySet is a JSON Web Key Set with only the public keys for signatures. It never changes.
type keySet struct {
	Keys []jose.JSONWebKey `json:"keys"`

	skipped []string // the signing keys that cannot be used, and why
}

const noUsableKey = "has no signing key of type RSA (at least 2048 bits), EC or Ed25519"

// parseKeys skips the keys that it cannot use, as RFC 7517 asks. A set without any is valid: the provider has withdrawn them.
func parseKeys(data []byte) (*keySet, error) {
	var document struct {
		Keys json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal([]byte(textfile.Value(string(textfile.Decode(data)))), &document); err != nil {
		return nil, fmt.Errorf("is not a JSON Web Key Set: %w", err)
	}
	var listed []json.RawMessage // a provider that is written in Go may have null for an empty list
	if json.Unmarshal(document.Keys, &listed) != nil {
		return nil, errors.New("is not a JSON Web Key Set: it has no list of keys")
	}
	set := &keySet{Keys: []jose.JSONWebKey{}}
	for _, raw := range listed {
		var published publishedKey
		err := json.Unmarshal(raw, &published)
		if err == nil && !published.isForSignatures() { // providers list their keys for encryption too
			continue
		}
		var key jose.JSONWebKey
		if err == nil {
			key, err = published.parse()
		}
		switch {
		case err == nil:
			set.Keys = append(set.Keys, key)
		case len(set.skipped) < maxSkipped:
			set.skipped = append(set.skipped, fmt.Sprintf("%.64q: %.200s", published.ID, err))
		}
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("has more than %d keys", maxKeys)
	}
	return set, nil
}

// publishedKey has the members of a JSON Web Key that decide which signatures it verifies. The others are ignored, so that a fault in a
// certificate chain or a thumbprint does not cost the key.
type publishedKey struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid,omitempty"`
	Algorithm  string   `json:"alg,omitempty"`
	Use        string   `json:"use,omitempty"`
	Operations []string `json:"key_ops,omitempty"`
	Curve      string   `json:"crv,omitempty"`
	N          string   `json:"n,omitempty"`
	E          string   `json:"e,omitempty"`
	X          string   `json:"x,omitempty"`
	Y          string   `json:"y,omitempty"`
}

// isForSignatures follows sections 4.2 and 4.3 of RFC 7517, except that it also takes "sign", which Azure AD B2C publishes.
func (k *publishedKey) isForSignatures() bool {
	mayVerify := k.Operations == nil || slices.Contains(k.Operations, "verify") || slices.Contains(k.Operations, "sign")
	hasUse := k.Use == "" || k.Use == "sig"
	return mayVerify && hasUse
}

// toBase64URL corrects the padding and the alphabet that some providers use against RFC 7515. The number stays the same.
var toBase64URL = strings.NewReplacer("=", "", "+", "-", "/", "_")

func (k publishedKey) parse() (key jose.JSONWebKey, _ error) {
	for _, number := range []*string{&k.N, &k.E, &k.X, &k.Y} {
		*number = toBase64URL.Replace(*number)
	}
	corrected, _ := json.Marshal(k) // it has only strings
	if err := key.UnmarshalJSON(corrected); err != nil {
		return key, err
	}
	if !key.IsPublic() || !key.Valid() {
		return key, errors.New("it is not a public key of type RSA, EC or Ed25519")
	}
	if public, isRSA := key.Key.(*rsa.PublicKey); isRSA && public.N.BitLen() < minRSABits {
		return key, fmt.Errorf("it has fewer than %d bits", minRSABits)
	}
	return jose.JSONWebKey{Key: key.Key, KeyID: key.KeyID, Algorithm: key.Algorithm}, nil
}

// verify reports whether one of the keys signed a token, and whether the token names one of them. s may be nil.
func (s *keySet) verify(token *jwt.JSONWebToken) (valid, named bool) {
	if s == nil {
		return false, false
	}
	header := &token.Headers[0]
	for _, key := range s.Keys {
		if header.KeyID != "" && header.KeyID != key.KeyID {
			continue
		}
		named = header.KeyID != ""
		// RFC 8725 asks for one algorithm for each key, but common providers publish keys without one.
		if (key.Algorithm == "" || key.Algorithm == header.Algorithm) && token.Claims(key.Key) == nil {
			return true, named
		}
	}
	return false, named
}

func (s *keySet) ids() (ids []string) {
	for _, key := range s.Keys {
		ids = append(ids, key.KeyID)
	}
	return ids
}
