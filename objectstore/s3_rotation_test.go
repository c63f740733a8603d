package objectstore

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

func TestANewSecretKeyIsUsedOnceItIsAccepted(t *testing.T) {
	t.Parallel()
	clock, file, accepted, trials, warnings := clockwork.NewFakeClock(), "old", "old", 0, 0
	var withRightKey error
	k := &renewedKeys{
		inUse: keyPair{"A", "old"}, latest: func() string { return file }, latestAccess: func() string { return "A" },
		clock: clock, warn: func(string, ...any) { warnings++ },
		try: func(_ context.Context, pair keyPair) error {
			trials++
			if pair.secret != accepted {
				return &Error{Cause: CauseBadCredentials, Err: errors.New("SignatureDoesNotMatch")}
			}
			return withRightKey
		},
	}
	secret := func() string {
		clock.Advance(leastTrialPause)
		v, err := k.Retrieve()
		require.NoError(t, err)
		return v.SecretAccessKey
	}
	require.Equal(t, "old", secret())
	require.Zero(t, trials)

	file = "of another access key"
	for range 100 {
		require.Equal(t, "old", secret())
	}
	require.Equal(t, []int{1, 1}, []int{trials, warnings})

	accepted = file // the service changes later than the file
	k.denied.Store(true)
	require.Equal(t, file, secret())

	file, accepted, withRightKey = "may not list", "may not list", &Error{Cause: CauseDenied, Err: errors.New("AccessDenied")}
	require.Equal(t, file, secret())
	require.Equal(t, 1, warnings)
}

// lastURL is a transport that sends nothing.
type lastURL struct{ url string }

func (l *lastURL) RoundTrip(r *http.Request) (*http.Response, error) {
	l.url = r.URL.String()
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Header: http.Header{}, Request: r}, nil
}

func TestS3Addressing(t *testing.T) {
	t.Parallel()
	for addressing, want := range map[string]string{
		"": "https://s3.example.org/records/", AddressingPath: "https://s3.example.org/records/",
		AddressingVirtual: "https://records.s3.example.org/",
	} {
		config := S3Config{Endpoint: "https://s3.example.org", Bucket: "records", Region: "r", Addressing: addressing}
		sent := &lastURL{}
		client, err := config.newClient(credentials.NewStaticV4("a", "b", ""), sent)
		require.NoError(t, err)
		_, err = client.BucketExists(t.Context(), config.Bucket)
		require.NoError(t, err)
		require.Equal(t, want, sent.url)
	}
	c := Config{URL: "s3://records?endpoint=http://127.0.0.1:9000", S3: S3Config{Addressing: AddressingVirtual}}
	require.ErrorContains(t, c.Validate(), "needs a host name")
}
