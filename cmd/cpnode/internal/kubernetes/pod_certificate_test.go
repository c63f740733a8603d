package kubernetes

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABrokersCertificateNeedsItsNameAndMustNotHaveExpired(t *testing.T) {
	const host = "b-0.b.default.svc"
	chain := func(name string, left time.Duration) []*x509.Certificate {
		return []*x509.Certificate{{DNSNames: []string{name}, NotAfter: time.Now().Add(left)}}
	}
	require.True(t, isValidFor(chain("*.b.default.svc", time.Hour), host))
	require.False(t, isValidFor(chain("b.default.svc", time.Hour), host))
	require.False(t, isValidFor(chain("*.b.default.svc", -time.Hour), host))
}
