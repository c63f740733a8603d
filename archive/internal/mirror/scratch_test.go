package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheDirectoryOfAMirrorThatWasKilledWithoutAStateIsRemoved(t *testing.T) {
	parent := t.TempDir()
	killed, err := newScratchDir(parent)
	require.NoError(t, err)
	require.NoError(t, killed.lock.Close())
	next, err := newScratchDir(parent)
	require.NoError(t, err)
	defer next.remove()
	require.NoDirExists(t, killed.path)
}
