package textfile_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

func TestDecode(t *testing.T) {
	for data, want := range map[string]string{
		"": "", "a": "a", "\ufeff": "", "\ufeffa\r\n": "a\r\n", "a\ufeff": "a\ufeff",
		"\xff\xfe\xe4\x00\r\x00\n\x00": "ä\r\n", "\xfe\xff\xd8\x3d\xde\x00": "\U0001f600", "\xff\xfea\x00b": "a\ufffd",
		"\xff": "\xff", "\xef\xbb": "\xef\xbb", "\xfez\xfc": "\xfez\xfc", "\ufeffz\xfc": "z\xfc", // not UTF-8, and not changed
	} {
		require.Equal(t, want, string(textfile.Decode([]byte(data))), "%q", data)
		got, err := io.ReadAll(textfile.NewReader(iotest.OneByteReader(strings.NewReader(data))))
		require.NoError(t, err)
		require.Equal(t, want, string(got), "%q", data)
	}
}

func TestReaderDoesNotDelayAShortLine(t *testing.T) {
	terminal := io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(errors.New("a read after the line")))
	got := make([]byte, 10)
	n, err := textfile.NewReader(terminal).Read(got)
	require.NoError(t, err)
	require.Equal(t, "a\n", string(got[:n]))
}

func TestReaderReturnsTheFirstError(t *testing.T) {
	_, err := io.ReadAll(textfile.NewReader(iotest.ErrReader(io.ErrClosedPipe)))
	require.ErrorIs(t, err, io.ErrClosedPipe)
}

func TestLines(t *testing.T) {
	require.Equal(t, []string{"a", "b", "c", "", "d"}, textfile.Lines("a\r\nb\rc\n\nd"))
}

func TestSecret(t *testing.T) {
	for _, data := range []string{"a b", "a b\n", "a b\r\n", "a b\r", "\ufeffa b", "\ufeff\r\n a b\t\r\n\r\n", "a b\u00a0"} {
		got, err := textfile.Secret([]byte(data))
		require.NoError(t, err)
		require.Equal(t, "a b", got)
		require.Equal(t, "a b", textfile.Value(data))
	}
	for data, want := range map[string]string{"\xff\xfea\x00\r\x00\n\x00": "a", "z\xfc\n": "z\xfc"} {
		got, err := textfile.Secret([]byte(data))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for data, want := range map[string]error{
		"": textfile.ErrEmpty, "\ufeff \r\n": textfile.ErrEmpty, "a\nb": textfile.ErrLines, "\xff\xfe\n\x00": textfile.ErrEmpty,
	} {
		_, err := textfile.Secret([]byte(data))
		require.ErrorIs(t, err, want, "%q", data)
	}
}
