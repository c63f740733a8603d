package source

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestReload(t *testing.T) {
	path := filepath.Join(t.TempDir(), "source.properties")
	s := New(path, nil)
	defer s.Close()
	clientAfter := func(text string) (*kgo.Client, error) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		s.checkedAt = time.Time{}
		return s.Client()
	}

	_, err := s.Client()
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = clientAfter("client.id=a")
	require.ErrorContains(t, err, "bootstrap.servers: is required")

	first, err := clientAfter("bootstrap.servers=PLAINTEXT://a.invalid:1")
	require.NoError(t, err)
	require.Equal(t, []string{"a.invalid:1"}, first.OptValue(kgo.SeedBrokers))

	kept, err := clientAfter("bootstrap.ser")
	require.NoError(t, err)
	require.Same(t, first, kept, "a half-written file changes nothing")

	second, err := clientAfter("bootstrap.servers=b.invalid:2")
	require.NoError(t, err)
	require.Equal(t, []string{"b.invalid:2"}, second.OptValue(kgo.SeedBrokers))
	_, version, _ := s.Options()
	require.EqualValues(t, 2, version)

	s.Close()
	_, err = clientAfter("bootstrap.servers=c.invalid:33")
	require.ErrorIs(t, err, ErrClosed)
}
