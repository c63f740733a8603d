package kafka

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

const failoverUser = "bench"

// failoverCredentials are a self-signed certificate that all nodes share, and the password of failoverUser.
type failoverCredentials struct {
	certFile, keyFile string
	roots             *x509.CertPool
	password          string
}

func newFailoverCredentials(dir string) (*failoverCredentials, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "cpnode"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr, os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	c := &failoverCredentials{
		certFile: filepath.Join(dir, "host.pem"), keyFile: filepath.Join(dir, "host.key"), roots: x509.NewCertPool(), password: rand.Text(),
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	c.roots.AppendCertsFromPEM(certPEM)
	return c, errors.Join(os.WriteFile(c.certFile, certPEM, 0o600), os.WriteFile(c.keyFile, keyPEM, 0o600))
}

// secureNodes turns the Kafka and Raft ports into TLS ports. The benchmark's own clients stay anonymous, which loopback allows.
func (c *failoverCredentials) secureNodes(p *peer) {
	for _, n := range p.cluster.Nodes {
		n.Flags = append(n.Flags, "--kafka.tls.listen.addr", n.KafkaAddr, "--tls.cert.file", c.certFile, "--tls.key.file", c.keyFile,
			"--raft.tls.cert.file", c.certFile, "--raft.tls.key.file", c.keyFile, "--raft.tls.ca.file", c.certFile)
		n.KafkaAddr = ""
	}
	p.transport = []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: c.roots})}
}

func (c *failoverCredentials) addUser(ctx context.Context, plane *api.Client) error {
	credentials, err := access.Credentials(c.password)
	if err != nil {
		return err
	}
	response, err := plane.PutUser(ctx, &ops.PutUserRequest{Name: failoverUser, Role: ops.RoleAdmin, Credentials: credentials})
	if err == nil && response.Error != ops.None {
		return fmt.Errorf("adding the user %s: %s", failoverUser, response.Error)
	}
	return err
}

// settingsOf chooses the mechanisms as `cpnode init` does: SCRAM for Java, and PLAIN for librdkafka. franz-go uses SCRAM, and sarama PLAIN.
func (c *failoverCredentials) settingsOf(library failoverLibrary) []string {
	switch library.program {
	case java:
		const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
		return []string{
			"security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + c.certFile, "sasl.mechanism=SCRAM-SHA-512",
			fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", module, failoverUser, c.password),
		}
	case librdkafka:
		return []string{
			"security.protocol=SASL_SSL", "ssl.ca.location=" + c.certFile, "sasl.mechanism=PLAIN",
			"sasl.username=" + failoverUser, "sasl.password=" + c.password,
		}
	}
	return []string{"ssl.ca.location=" + c.certFile, "credentials=" + failoverUser + ":" + c.password}
}
