package api

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
)

// A leader of an earlier release rejects a kind that it does not know, and gives a stored user's admin flag to two others.
func TestOAuthCallerIsForwardedAsACertificate(t *testing.T) {
	var got access.Identity
	_, err := parseCaller(appendCaller(nil, &access.Identity{Kind: access.ByOAuth, Name: "ada", ExpiresAt: 1}), &got)
	require.NoError(t, err)
	require.Equal(t, access.Identity{Kind: access.ByCertificate, Name: "ada"}, got)
}
