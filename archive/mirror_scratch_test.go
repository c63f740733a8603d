package archive_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestAnObjectOfTheWrongSizeIsNotCopied(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		short := m.write()
		long := m.write()
		m.source.spoil(t, short, emptied)
		m.source.spoil(t, long, func(content []byte) []byte { return append(content, 0) })
		require.EqualValues(t, 2, m.mustOnce().Lost)
		require.False(t, m.has(short) || m.has(long))
	})
}

func TestAMirrorRemovesTheScratchFilesOfKilledOnes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		c := m.config()
		c.Once = true
		for _, name := range []string{"cpnode-mirror-killed", "cpnode-mirror-node", "cpnode-mirror-running", "other"} {
			require.NoError(t, os.Mkdir(filepath.Join(c.ScratchDir, name), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(c.ScratchDir, name, "state.db"), nil, 0o600))
		}
		require.NoError(t, os.WriteFile(filepath.Join(c.ScratchDir, "cpnode-mirror-node", "node.json"), nil, 0o600))
		lock, err := datadir.LockDir(filepath.Join(c.ScratchDir, "cpnode-mirror-running"))
		require.NoError(t, err)
		defer lock.Close()
		m.write()
		_, err = archive.Mirror(t.Context(), c)
		require.NoError(t, err)
		left, err := fs.Glob(os.DirFS(c.ScratchDir), "*/*")
		require.NoError(t, err)
		require.Equal(t, []string{
			"cpnode-mirror-node/node.json", "cpnode-mirror-node/state.db", "cpnode-mirror-running/state.db", "other/state.db",
		}, left)
	})
}

func TestAMirrorOutlastsItsScratchDirectory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := newMirrored(t)
		c := m.config()
		m.runWith(c)
		m.awaitCopyOf(m.write())
		eventually(t, func() bool { return os.RemoveAll(c.ScratchDir) == nil }, "the removal")
		require.NoError(t, os.Mkdir(c.ScratchDir, 0o700))
		m.awaitCopyOf(m.write())
	})
}
