// Package oauth verifies the JSON Web Tokens of one OpenID Connect provider.
//
// A [Verifier] keeps the provider's public keys in memory, and [Verifier.Run] refreshes them. A token that is signed with a
// known key never waits for the provider. Only one with an unknown key does, because the provider may have rotated its keys.
// If they cannot be fetched then, the token is neither accepted nor rejected: see [ErrNoKeys].
//
// A token cannot be revoked before it expires, except by withdrawing its key.
package oauth
