package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIdentityAsOperatorsEditIt(t *testing.T) {
	const edited = `{
  "format": 2,
  "node_id": "a",
  "instance": "02e0f30a38d68bf1ad9d2c057ea554c1",
  "joined": true,
}
`
	read := func(text string) (Identity, error) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, IdentityFile), []byte(text), 0o600))
		return Read(dir)
	}
	for _, text := range []string{edited, "\ufeff" + strings.ReplaceAll(edited, "\n", "\r\n")} {
		id, err := read(text)
		require.NoError(t, err)
		require.True(t, id.Joined)
	}
	_, err := read(strings.TrimSuffix(edited, "}\n"))
	require.ErrorContains(t, err, "unexpected end of JSON")
}

func TestDirectoryOfAKilledRestoreSaysToRepeatIt(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, workDir), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, LogFile), nil, 0o600))
	_, err := Load(dir, "a")
	require.ErrorIs(t, err, ErrNotDataDir)
	require.ErrorContains(t, err, "run the same cpnode restore again")
}
