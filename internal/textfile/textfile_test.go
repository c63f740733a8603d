package textfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/textfile"
)

func TestText(t *testing.T) {
	for data, want := range map[string]string{"": "", "a": "a", "\ufeffa": "a", "a\ufeff": "a\ufeff", "\xff": "\xff"} {
		got, err := textfile.Text([]byte(data))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for _, data := range []string{"\xff\xfea\x00", "\xfe\xff\x00a"} {
		_, err := textfile.Text([]byte(data))
		require.ErrorIs(t, err, textfile.ErrUTF16)
	}
}
