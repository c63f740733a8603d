package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRackFileCountsOnlyWithoutARack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "zone")
	_, err := load(t, "", nil, "--broker.rack.file", file)
	require.ErrorContains(t, err, "broker.rack.file")
	require.ErrorIs(t, err, os.ErrNotExist)

	for _, c := range []struct{ content, rack, want string }{
		{"us-east-1a", "", "us-east-1a"},
		{"us-east-1a\n", "", "us-east-1a"},
		{"us-east-1a", "us-east-1b", "us-east-1b"},
		{"", "", ""},
	} {
		require.NoError(t, os.WriteFile(file, []byte(c.content), 0o600))
		l, err := load(t, "", nil, "--broker.rack="+c.rack, "--broker.rack.file", file)
		require.NoError(t, err, c)
		require.Equal(t, c.want, l.Kafka.Rack, c)
	}
}
