package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBootIDIsAUUID(t *testing.T) {
	require.Regexp(t, `^[[:xdigit:]-]{36}$`, BootID())
}
