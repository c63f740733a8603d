package ownersocket

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSocketIsTheOwnersAlone(t *testing.T) {
	t.Run("as on this system", testSocket)
	before := hasProc
	t.Cleanup(func() { hasProc = before })
	hasProc = false
	t.Run("without /proc", testSocket)
}

func testSocket(t *testing.T) {
	for _, name := range []string{"short", strings.Repeat("long", 50)} {
		dir := filepath.Join(t.TempDir(), name)
		path := filepath.Join(dir, Name)
		require.NoError(t, os.Mkdir(dir, 0o755))
		require.NoError(t, os.WriteFile(path, nil, 0o666), "what a killed node left")
		l, err := Listen(dir)
		require.NoError(t, err)
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, fs.ModeSocket|0o600, info.Mode())
		conn, err := Dial(t.Context(), dir)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		require.NoError(t, l.Close())
		require.NoFileExists(t, path)
	}
}
