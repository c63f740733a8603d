// Package clientconfig reads the connection settings of a Kafka client from a client.properties file: brokers, TLS with PEM,
// JKS or PKCS12 stores, and a PLAIN, SCRAM, OAuth or Amazon MSK IAM login. Errors name the key, and never quote a secret.
package clientconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The SASL mechanisms.
const (
	Plain       = "PLAIN"
	SCRAM256    = "SCRAM-SHA-256"
	SCRAM512    = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
	MSKIAM      = "AWS_MSK_IAM"
)

const dialTimeout = 3 * time.Second

// Config says where the brokers are, and who connects.
type Config struct {
	Brokers        []string    // host:port
	TLS            *tls.Config // nil for plaintext
	User, Password string
	Mechanism      string            // empty: SCRAM, so that the password never crosses the network
	Token          TokenSource       // of OAuthBearer, instead of a user
	Extensions     map[string]string // of OAuthBearer
	ClientID       string

	iam *iamLogin // of MSKIAM, instead of a user
}

// LogsIn reports whether the client uses SASL.
func (c *Config) LogsIn() bool { return c.User != "" || c.Token != nil || c.iam != nil }

// Options configure a franz-go client.
func (c *Config) Options() []kgo.Opt {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(cmp.Or(c.ClientID, "cpnode")),
		kgo.DialTimeout(dialTimeout),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250 * time.Millisecond),
	}
	if c.TLS != nil {
		options = append(options, kgo.DialTLSConfig(c.TLS))
	}
	if c.LogsIn() {
		options = append(options, kgo.SASL(c.mechanism()))
	}
	return options
}

func (c *Config) mechanism() sasl.Mechanism {
	switch c.Mechanism {
	case OAuthBearer:
		source, extensions := c.Token, c.Extensions
		return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := source(ctx)
			return oauth.Auth{Token: token, Extensions: extensions}, err
		})
	case MSKIAM:
		return c.iam
	case Plain:
		return plain.Auth{User: c.User, Pass: c.Password}.AsMechanism()
	case SCRAM256:
		return scram.Auth{User: c.User, Pass: c.Password}.AsSha256Mechanism()
	}
	return scram.Auth{User: c.User, Pass: c.Password}.AsSha512Mechanism()
}

// BrokerAddr returns the host:port of an entry of bootstrap.servers, which Java also accepts as PLAINTEXT://host:port.
func BrokerAddr(entry string) (addr string, ok bool) {
	scheme, addr, named := strings.Cut(strings.TrimSpace(entry), "://")
	if !named {
		scheme, addr = "", scheme
	}
	_, _, err := net.SplitHostPort(addr)
	return addr, err == nil && !strings.HasPrefix(scheme, "http")
}
