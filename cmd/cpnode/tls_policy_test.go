package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func TestAStrictNode(t *testing.T) {
	t.Parallel()
	https, err := loopback.FreeAddr()
	require.NoError(t, err)
	kafka, err := loopback.FreeAddr()
	require.NoError(t, err)
	ca := certs.New(t)
	own := ca.Issue(t.TempDir())
	admins := t.TempDir()
	brokers := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(admins, "ada"), []byte("a long password"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(brokers, "pool"), []byte("another password"), 0o600))
	provider := oidc.Start(t).Config()
	startDev(t, filepath.Join(t.TempDir(), "data"), "--https-addr="+https, "--kafka.tls.listen.addr="+kafka,
		"--tls.cert.file="+own.CertFile, "--tls.key.file="+own.KeyFile, "--sasl.enabled.mechanisms=plain",
		"--ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
		"--access.initially.on", "--admin.passwords.dir="+admins, "--broker.passwords.dir="+brokers,
		"--sasl.oauthbearer.expected.issuer="+provider.Issuer, "--sasl.oauthbearer.expected.audience=kafka",
		"--sasl.oauthbearer.groups.claim.name=groups")
	ada := " --endpoints https://" + https + " --ca-file " + ca.File + " --user ada --password-file " + filepath.Join(admins, "ada")

	for _, addr := range []string{https, kafka} {
		c := own.Client(t)
		conn, err := tls.Dial("tcp", addr, c)
		require.NoError(t, err)
		require.EqualValues(t, tls.VersionTLS12, conn.ConnectionState().Version, "no suite of TLS 1.3 is listed")
		conn.Close()
		c.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA}
		_, err = tls.Dial("tcp", addr, c)
		require.ErrorContains(t, err, "handshake failure")
	}

	login := scram.Auth{User: "ada", Pass: "a long password"}.AsSha512Mechanism()
	require.ErrorIs(t, kafkaClient(t, kafka, kgo.DialTLSConfig(own.Client(t)), kgo.SASL(login)).Ping(t.Context()),
		kerr.UnsupportedSaslMechanism)
	typing(t, exitOK, "hello\n", "topic produce orders"+ada)

	require.Eventually(t, func() bool {
		return regexp.MustCompile(`pool +user`).MatchString(typing(t, exitOK, "", "user list"+ada))
	}, time.Minute, 50*time.Millisecond)
	require.Regexp(t, `(?s)pool +cluster +allow alter.*pool +cluster +allow cluster_action`, typing(t, exitOK, "", "acl list"+ada))
}

func TestLimitsOfTLSAndSASLAreValidated(t *testing.T) {
	t.Parallel()
	for flags, cure := range map[string]string{
		"--ssl.enabled.protocols=TLSv1.1":                                            "is not TLSv1.2 or TLSv1.3",
		"--ssl.cipher.suites=ECDHE-RSA-AES128-GCM-SHA256":                            "is not a standard name",
		"--ssl.enabled.protocols=TLSv1.2 --ssl.cipher.suites=TLS_AES_128_GCM_SHA256": "has no supported suite",
		"--sasl.enabled.mechanisms=GSSAPI":                                           "is not one of PLAIN",
		"--sasl.enabled.mechanisms=OAUTHBEARER":                                      "no client could authenticate",
		"--broker.passwords.dir=.":                                                   "requires admin.passwords.dir",
	} {
		require.Contains(t, typing(t, exitUsage, "", "config validate --node-id a "+flags), cure)
	}
	suites := "TLS_AES_256_GCM_SHA384,TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"
	said := typing(t, exitOK, "", "config validate --node-id a --ssl.cipher.suites="+suites)
	require.Contains(t, said, "are omitted: TLS_DHE_RSA_WITH_AES_256_GCM_SHA384")
	require.Contains(t, said, "accepted too: TLS_AES_128_GCM_SHA256")
}

// writeRSAPair replaces a certificate and its key.
func writeRSAPair(t *testing.T, f certs.Files) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"}}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	secret := &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}
	require.NoError(t, os.WriteFile(f.KeyFile, pem.EncodeToMemory(secret), 0o600))
	require.NoError(t, os.WriteFile(f.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
}

func TestCipherSuitesMustFitTheCertificate(t *testing.T) {
	t.Parallel()
	const forRSA, forECDSA = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
	https, err := loopback.FreeAddr()
	require.NoError(t, err)
	own := certs.New(t).Issue(t.TempDir())
	client := own.Client(t)
	unserved := " --tls.cert.file=" + own.CertFile + " --tls.key.file=" + own.KeyFile + " --ssl.cipher.suites="
	served := " --https-addr=" + https + unserved
	const validate = "config validate --node-id a"
	const dev = "dev --http-addr=127.0.0.1:0 --kafka.listen.addr= --schema.registry.addr= --data-dir "
	const cure = "ECDSA key of .*no client could connect: add " + forECDSA
	typing(t, exitOK, "", validate+unserved+forRSA)
	require.Contains(t, typing(t, exitOK, "", validate+served+forRSA+",TLS_AES_128_GCM_SHA256"), "clients need TLSv1.3")
	for _, command := range []string{validate, dev + t.TempDir()} {
		refused := cpnode(t, strings.Fields(command+served+forRSA)...)
		require.NotEqual(t, exitOK, refused.code)
		require.Regexp(t, cure, refused.stderr)
	}

	startDev(t, filepath.Join(t.TempDir(), "data"), strings.Fields("--schema.registry.addr="+served+forECDSA)...)
	writeRSAPair(t, own)
	conn, err := tls.Dial("tcp", https, client)
	require.NoError(t, err, "the node keeps the certificate that works")
	conn.Close()
	typing(t, exitOK, "", validate+served+forRSA)
	require.Regexp(t, "RSA key of .*add "+forRSA, cpnode(t, strings.Fields(validate+served+forECDSA)...).stderr)
}
