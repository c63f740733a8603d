package textfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/textfile"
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

func TestSecret(t *testing.T) {
	for _, data := range []string{"a b", "a b\n", "a b\r\n", "a b\r", "\ufeffa b", "\ufeff\r\n a b\t\r\n\r\n", "a b\u00a0"} {
		got, err := textfile.Secret([]byte(data))
		require.NoError(t, err)
		require.Equal(t, "a b", got)
		require.Equal(t, "a b", textfile.Value(data))
	}
	for data, want := range map[string]error{
		"": textfile.ErrEmpty, "\ufeff \r\n": textfile.ErrEmpty, "a\nb": textfile.ErrLines, "\xff\xfea\x00": textfile.ErrUTF16,
	} {
		_, err := textfile.Secret([]byte(data))
		require.ErrorIs(t, err, want, "%q", data)
	}
}
