package clientconfig

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/test/framework/certs"
)

func configOf(t *testing.T, text string) (Config, error) {
	f, err := properties.Parse([]byte(text))
	require.NoError(t, err)
	return FromProperties(f)
}

const withSASL = "security.protocol=sasl_plaintext\nsasl.mechanism=PLAIN\n"

func TestLoginFromProperties(t *testing.T) {
	for text, password := range map[string]string{
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="a\\"b; c";`: `a"b; c`,
		"sasl.jaas.config: a.ScramLoginModule Required \\\n  password='x=y' \\\n  username = ada ; ":                            "x=y",
		"sasl.username=ada\nsasl.password=secret ": "secret",
	} {
		c, err := configOf(t, withSASL+"bootstrap.servers=a:1, b:2\n"+text)
		require.NoError(t, err, text)
		require.Equal(t, Config{Brokers: []string{"a:1", "b:2"}, User: "ada", Password: password, Mechanism: "PLAIN"}, c)
	}
}

func TestUnsupportedPropertiesAreNamed(t *testing.T) {
	jks := filepath.Join(t.TempDir(), "store.jks")
	require.NoError(t, os.WriteFile(jks, []byte("\xfe\xed\xfe\xed"), 0o600))
	const jaas = withSASL + "sasl.jaas.config=PlainLoginModule required "
	for text, says := range map[string]string{
		"security.protocol=TLS":      "security.protocol: ",
		"sasl.username=ada":          "security.protocol: ",
		"security.protocol=SASL_SSL": "Kerberos",
		withSASL:                     "must have a username",
		withSASL + "sasl.jaas.config=Krb5LoginModule required secret=1;":               "other modules",
		jaas + `username="ada" password="secret`:                                       "must end with",
		jaas + `username=“ada” password=“secret”;`:                                     "straight quotes",
		jaas + `username="ada" password="secret" tokenauth="true";`:                    "delegation tokens",
		jaas + `username="ada" password="${file:secret}";` + "\nconfig.providers=file": "config.providers: ",
		"security.protocol=SSL\nssl.truststore.location=" + jks:                        "the JKS store is corrupt",
		"security.protocol=SSL\nssl.keystore.certificate.chain=secret":                 "is not PEM",
	} {
		_, err := configOf(t, text)
		require.ErrorContains(t, err, says)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestPEMInProperties(t *testing.T) {
	ca := certs.New(t)
	own, foreign := ca.Issue(t.TempDir()), certs.New(t).Issue(t.TempDir())
	inline := func(path string) string {
		return strings.ReplaceAll(strings.TrimSpace(string(certs.Read(t, path))), "\n", " \\\n") + "\n"
	}
	c, err := configOf(t, "security.protocol=SSL\nssl.endpoint.identification.algorithm=\nssl.truststore.certificates="+inline(ca.File)+
		"ssl.keystore.certificate.chain="+inline(own.CertFile)+"ssl.keystore.key="+inline(own.KeyFile))
	require.NoError(t, err)
	presenting := func(cert tls.Certificate) tls.ConnectionState {
		return tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert.Leaf}}
	}
	require.NoError(t, c.TLS.VerifyConnection(presenting(c.TLS.Certificates[0])))
	require.Error(t, c.TLS.VerifyConnection(presenting(foreign.Client(t).Certificates[0])), "only host names go unchecked")
}
