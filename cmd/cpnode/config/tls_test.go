package config_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
)

func clientKeys(f certs.Files) string {
	return fmt.Sprintf("tls: {cert.file: %q, key.file: %q, client.ca.file: %q}\n", f.CertFile, f.KeyFile, f.CAFile)
}

func raftKeys(f certs.Files) string {
	return fmt.Sprintf("raft.tls: {cert.file: %q, key.file: %q, ca.file: %q}\n", f.CertFile, f.KeyFile, f.CAFile)
}

func TestTLSIsChecked(t *testing.T) {
	ca := certs.New(t)
	good, expired, foreign :=
		ca.Issue(t.TempDir(), certs.Named("node")), ca.Issue(t.TempDir(), certs.Expired), certs.New(t).Issue(t.TempDir())
	for _, c := range []struct{ file, says string }{
		{"https.addr: 127.0.0.1:1", "tls.key.file: are required"},
		{"tls.cert.file: c", "both or neither"},
		{"tls.client.auth: requested", "tls.client.ca.file: is required"},
		{clientKeys(good) + "kafka.tls.listen.addr: 127.0.0.1:1", "set object.store.type"},
		{clientKeys(certs.Files{CertFile: good.CertFile, KeyFile: foreign.KeyFile}), "must contain the unencrypted PEM private key of"},
		{clientKeys(certs.Files{CAFile: good.KeyFile}), "contains no PEM certificate"},
		{clientKeys(expired), "renew the certificate"},
		{raftKeys(expired), "renew the certificate"},
		{clientKeys(good) + raftKeys(good), "set raft.tls.names"},
		{clientKeys(good) + raftKeys(good) + "raft.tls.names: [other, node]", ""},
		{clientKeys(foreign) + raftKeys(good), ""},
	} {
		l, err := load(t, c.file, nil, "--node-id=a")
		require.NoError(t, err)
		err = cmp.Or(l.Validate(), l.CheckFiles(t.Context()))
		if c.says == "" {
			require.NoError(t, err, c.file)
		} else {
			require.ErrorContains(t, err, c.says, c.file)
		}
	}
}
