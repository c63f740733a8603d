package peer

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
)

func reaches(t *testing.T, from, to *Network) error {
	conn, _, err := from.Dial(t.Context(), to.Addr(), KindControl, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	require.NoError(t, WriteFrame(conn, []byte("x")))
	_, err = ReadFrame(conn, 1024)
	return err
}

func TestStepsToTLS(t *testing.T) {
	t.Parallel()
	files := TLSFiles(certs.New(t).Issue(t.TempDir()))
	for _, secret := range []string{"", certs.SecretFile(t, certs.Secret)} {
		steps := []*Network{
			openPort(t, "before", TLSFiles{}, secret),
			openPortWith(t, "accept", SecurityConfig{TLS: files, Mode: TLSAccept, SecretFile: secret}),
			openPortWith(t, "dial", SecurityConfig{TLS: files, Mode: TLSDial, SecretFile: secret}),
			openPort(t, "require", files, ""),
		}
		for from, row := range []string{"yyy-", "yyy-", "-yyy", "-yyy"} {
			for to, want := range row {
				err := reaches(t, steps[from], steps[to])
				if want == 'y' {
					require.NoError(t, err, "%d to %d", from, to)
				} else {
					require.ErrorContains(t, err, "raft.tls.mode", "%d to %d", from, to)
				}
			}
		}
		if secret == "" {
			continue
		}
		for _, to := range steps {
			require.Error(t, reaches(t, openPort(t, "without", TLSFiles{}, ""), to))
			require.Error(t, reaches(t, openPort(t, "wrong", TLSFiles{}, certs.SecretFile(t, certs.Secret+"!")), to))
		}
	}
}

// The other side trusts the node in each case, so it is the node that decides, whoever dials.
func TestWhoseCertificateIsANodes(t *testing.T) {
	t.Parallel()
	ca, named := certs.New(t), certs.Named("node.example")
	dns := func(name string) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.DNSNames = []string{name} }
	}
	node := openPortWith(t, "node", SecurityConfig{
		TLS: TLSFiles(ca.Issue(t.TempDir(), named)), Names: []string{"node.example"}, ClientCAFile: ca.File,
		Mode: TLSDial, SecretFile: certs.SecretFile(t, certs.Secret),
	})
	for _, c := range []struct {
		files certs.Files
		says  string
	}{
		{ca.Issue(t.TempDir(), named), ""},
		{ca.Issue(t.TempDir(), dns("node.example")), ""},
		{ca.Issue(t.TempDir(), certs.Named("app")), "raft.tls.names"},
		{ca.Issue(t.TempDir(), dns("*.example")), "raft.tls.names"},
		{ca.Issue(t.TempDir(), named, certs.Expired), "has expired"},
		{certs.New(t).Issue(t.TempDir(), named), "unknown authority"},
	} {
		c.files.CAFile = ca.File
		other := openPort(t, "other", TLSFiles(c.files), "")
		if c.says == "" {
			require.NoError(t, reaches(t, node, other))
			require.NoError(t, reaches(t, other, node))
			continue
		}
		require.ErrorContains(t, reaches(t, node, other), c.says)
		require.Error(t, reaches(t, other, node), c.says)
	}
	require.Eventually(t, func() bool { return node.Refusals() == 4 }, 20*time.Second, time.Millisecond)
}
