package clientconfig

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// storeConfig reads lines that are separated by spaces, and lack their prefix. Later ones override the passwords.
func storeConfig(t *testing.T, lines string) (Config, error) {
	const passwords = " keystore.password=store-secret truststore.password=store-secret key.password=key-secret "
	return configOf(t, "security.protocol=SSL"+strings.NewReplacer(" ", "\nssl.", "@", ".location=testdata/").Replace(passwords+lines))
}

func TestStoresOfKeytool(t *testing.T) {
	for _, lines := range []string{
		"keystore@key.jks truststore@trust.jks",
		"keystore@key.jks truststore@trust.jks truststore.password=",
		"keystore@key.jks truststore@key.jks",
		"keystore@key.p12 truststore@trust.p12 truststore.type=JKS",
		"keystore@key.p12 truststore@key.p12",
	} {
		c, err := storeConfig(t, lines)
		require.NoError(t, err, lines)
		own := c.TLS.Certificates[0]
		require.Equal(t, "client", own.Leaf.Subject.CommonName, lines)
		require.Len(t, own.Certificate, 2, lines)
		_, err = own.Leaf.Verify(x509.VerifyOptions{Roots: c.TLS.RootCAs})
		require.NoError(t, err, lines)
	}
}

func TestErrorsOfStoresNameTheKey(t *testing.T) {
	for lines, says := range map[string]string{
		"keystore@key.jks keystore.password=other-secret": "ssl.keystore.password is wrong",
		"keystore@key.jks key.password=":                  "ssl.key.password is missing or wrong",
		"keystore@key.p12 keystore.password=other-secret": "ssl.keystore.password is missing or wrong",
		"truststore@trust.p12 truststore.password=":       "ssl.truststore.password is missing or wrong",
		"keystore@trust.jks":                              "must have one private key",
		"keystore@trust.p12":                              "private key missing",
		"truststore@generate":                             "not a PEM, JKS or PKCS12 file",
		"ca@trust.jks":                                    "belongs in ssl.truststore.location",
	} {
		_, err := storeConfig(t, lines)
		require.ErrorContains(t, err, says, lines)
		require.NotContains(t, err.Error(), "secret")
	}
}
