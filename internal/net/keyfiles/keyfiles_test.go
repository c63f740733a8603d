package keyfiles

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
)

func TestOnlyWholeFilesReplaceKeys(t *testing.T) {
	ca := certs.New(t)
	f, next, expired := ca.Issue(t.TempDir()), ca.Issue(t.TempDir(), certs.Named("next")), ca.Issue(t.TempDir(), certs.Expired)
	var log bytes.Buffer
	w, err := Files(f).Watch("the port", slog.New(slog.NewTextHandler(&log, nil)), nil)
	require.NoError(t, err)
	first := w.Current()
	cert, key, both := certs.Read(t, next.CertFile), certs.Read(t, next.KeyFile), certs.Read(t, ca.File, certs.New(t).File)
	write := func(contents ...[]byte) {
		for i, path := range Files(f).paths() {
			require.NoError(t, os.WriteFile(path, contents[i], 0o600))
		}
	}
	for says, contents := range map[string][][]byte{
		"node.pem contains no PEM certificate":            {nil, key, both},
		"node.pem contains a truncated":                   {cert[:100], key, both},
		"ca.pem contains a truncated":                     {cert, key, both[:len(both)-100]},
		"must contain the unencrypted PEM private key of": {cert, certs.Read(t, f.KeyFile), both},
		"is only valid from":                              {certs.Read(t, expired.CertFile), certs.Read(t, expired.KeyFile), both},
	} {
		write(contents...)
		require.Same(t, first, w.Current(), says)
		require.Contains(t, log.String(), says)
	}
	write(cert, key, both)
	require.Equal(t, "next", w.Current().Chain[0].Subject.CommonName)
	require.Len(t, w.Current().Authorities, 2)
}

func TestCertificateThatEndsIsSaidOnceADay(t *testing.T) {
	var log bytes.Buffer
	for _, files := range []Files{{}, Files(certs.New(t).Issue(t.TempDir()))} {
		keys, err := files.Read()
		require.NoError(t, err)
		e := Expiry{Ends: keys.Ends, For: "the port", Logger: slog.New(slog.NewTextHandler(&log, nil))}
		for hours, now := -20*24, time.Now(); hours < 2*24; hours++ {
			e.Look(now.Add(time.Duration(hours)*time.Hour + 30*time.Minute))
		}
		if files == (Files{}) {
			require.Zero(t, testutil.ToFloat64(e.Metric("end")))
			require.Empty(t, log.String())
			continue
		}
		require.InDelta(t, time.Now().Add(time.Hour).Unix(), testutil.ToFloat64(e.Metric("end")), 100)
		require.Equal(t, 14, strings.Count(log.String(), "for the port expires soon"))
		require.Equal(t, 2, strings.Count(log.String(), "for the port has expired"))
	}
}
