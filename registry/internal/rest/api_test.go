package rest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

func TestTokenThatCannotBeVerifiedYetGetsStatus503(t *testing.T) {
	require.Equal(t, http.StatusServiceUnavailable, refusalFor(access.ErrUndecided).Code.Status())
	require.Equal(t, http.StatusInternalServerError, refusalFor(ops.Errorf(ops.NoLeader, "no leader")).Code.Status())
}
