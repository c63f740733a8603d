package configerr_test

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/configerr"
)

func TestErrorsNameFieldsAsTheirReaderDoes(t *testing.T) {
	err := configerr.Errorf("Secret", "%s is not used with %s: %w", "of TLS", configerr.Name("TLS"), io.EOF)
	require.EqualError(t, err, "Secret: of TLS is not used with TLS: EOF")
	require.ErrorIs(t, err, io.EOF)
	var wrong *configerr.Error
	require.True(t, errors.As(err, &wrong))
	renamed := wrong.Renamed(map[configerr.Name]string{"Secret": "secret.file", "TLS": "tls.*"})
	require.EqualError(t, renamed, "secret.file: of TLS is not used with tls.*: EOF")
	require.ErrorIs(t, renamed, io.EOF)
	require.Same(t, err, wrong.Renamed(map[configerr.Name]string{"TLS": "tls.*"}))
}
