package access

import (
	"crypto/x509"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each line has a subject in DER, and what X500Principal.getName of Java 17 makes of it, which Kafka calls.
func TestSubjectIsWrittenAsInKafka(t *testing.T) {
	t.Parallel()
	lines, err := os.ReadFile("testdata/subjects.txt")
	require.NoError(t, err)
	require.NotEmpty(t, lines)
	for line := range strings.Lines(string(lines)) {
		der, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		raw, err := hex.DecodeString(der)
		require.NoError(t, err)
		require.Equal(t, want, Subject(&x509.Certificate{RawSubject: raw}))
	}
}
