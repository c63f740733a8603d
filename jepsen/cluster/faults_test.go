package cluster

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/server/localcluster"
)

// The released binary's clock and network cannot be changed from outside: it has no
// word of it, and refuses the variables like any that it does not know.
func TestReleaseHasNoFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode twice")
	}
	t.Parallel()
	dir := t.TempDir()
	faulty := filepath.Join(dir, FaultsTag)
	require.NoError(t, localcluster.Provide(t.Context(), "", faulty, "-tags", FaultsTag))
	for binary, want := range map[string]bool{provideReleased(t, dir): false, faulty: true} {
		has, err := HasFaults(binary)
		require.NoError(t, err)
		require.Equal(t, want, has)
		code, err := os.ReadFile(binary)
		require.NoError(t, err)
		for _, variable := range []string{dialFileVar, clockVar, delayVar} {
			require.Equal(t, has, bytes.Contains(code, []byte(variable)), "%s in %s", variable, binary)
			serve := exec.CommandContext(t.Context(), binary, "config", "validate", "--node-id", "a")
			serve.Env = append(os.Environ(), variable+"=1")
			out, err := serve.CombinedOutput()
			if has {
				require.NoError(t, err, "%s", out)
				continue
			}
			require.Error(t, err)
			require.Contains(t, string(out), variable+": unknown key in the environment")
		}
	}
}
