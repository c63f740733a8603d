package liveness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

func TestCredentialsForTheRecordedSource(t *testing.T) {
	keys := objectstore.S3Config{AccessKey: "key", SecretKey: "secret"}
	for _, test := range []struct{ own, source, secret, problem string }{
		{own: "s3://copy", source: "s3://records/prod/", secret: "secret"},
		{own: "s3://copy", source: "s3://records/prod/?endpoint=https://other.invalid", secret: "secret"},
		{own: "azblob://copy", source: "azblob://records/?account=key", secret: "secret"},
		{own: "azblob://copy", source: "azblob://records/?account=other"},
		{own: "gs://copy", source: "s3://records/"},
		{own: "gs://copy", source: "gs://records/?endpoint=https://other.invalid", problem: "another endpoint"},
		{own: "s3://copy", source: "", problem: "does not record"},
	} {
		config, err := sourceConfig(objectstore.Config{URL: test.own, S3: keys}, test.source)
		if test.problem != "" {
			require.ErrorContains(t, err, test.problem)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, test.secret, config.S3.SecretKey, test)
	}
}
