package kubernetes

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNoStepOfReplacingACACanBeSkipped(t *testing.T) {
	secrets := map[string]map[string][]byte{}
	for _, name := range []string{"old", "new"} {
		data, err := newAuthority(name)
		require.NoError(t, err)
		secrets[name] = data
	}
	listOf := func(names string) (cas authorities) {
		for name := range strings.FieldsSeq(names) {
			pair, err := tls.X509KeyPair(secrets[name]["tls.crt"], secrets[name]["tls.key"])
			require.NoError(t, err)
			if cas.issuer == nil {
				cas.issuer = &pair
			}
			cas.trusted = append(cas.trusted, pair.Leaf)
			cas.bundle = append(cas.bundle, secrets[name]["tls.crt"]...)
		}
		return cas
	}
	certificate := Certificate{CommonName: "node", Names: []string{"n.svc"}}
	for _, c := range []struct {
		from, to string
		age      time.Duration
		changes  int // how many of ca.crt, tls.crt and tls.key
		failure  string
	}{
		{"old", "old", 0, 0, ""},
		{"old", "old new", 0, 1, ""},
		{"old new", "new old", time.Hour, 3, ""},
		{"new old", "new", time.Hour, 1, ""},
		{"old", "new", time.Hour, 0, "is from another CA"},
		{"old", "new old", time.Hour, 0, "does not trust the first CA yet"},
		{"old new", "new", time.Hour, 0, "is from another CA"},
		{"old new", "new old", 0, 0, "try again in"},
		{"new old", "new", 0, 0, "try again in"},
	} {
		data, _, err := listOf(c.from).update(certificate, nil, time.Minute)
		require.NoError(t, err)
		present := &secret{Data: data}
		present.Metadata.Annotations = map[string]string{changedAnnotation: time.Now().Add(-c.age).Format(time.RFC3339)}
		changed, _, err := listOf(c.to).update(certificate, present, 30*time.Minute)
		require.Len(t, changed, c.changes, c)
		if c.failure == "" {
			require.NoError(t, err, c)
		} else {
			require.ErrorContains(t, err, c.failure, c)
		}
	}
}
