package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"
)

func TestCredentialsOutlastAFailedRenewal(t *testing.T) {
	t.Parallel()
	clock, searches, warnings := clockwork.NewFakeClock(), 0, 0
	var failure error
	a := newAWSCredentials(&Config{Type: TypeS3})
	defer a.close()
	a.clock, a.warn = clock, func(string, ...any) { warnings++ }
	a.search = func(context.Context) (aws.Credentials, error) {
		searches++
		return aws.Credentials{AccessKeyID: fmt.Sprint(searches), SecretAccessKey: "s", CanExpire: true, Expires: clock.Now().Add(time.Hour)}, failure
	}
	keyAfter := func(d time.Duration) string {
		clock.Advance(d)
		_, _ = a.Retrieve() // it may start a renewal
		a.searches.Wait()
		v, err := a.Retrieve()
		if err != nil {
			return string(CauseOf(err))
		}
		return v.AccessKeyID
	}
	require.Equal(t, "1", keyAfter(0))
	require.Equal(t, "1", keyAfter(54*time.Minute))
	require.Equal(t, "2", keyAfter(time.Minute))

	failure = errors.New("STS is unavailable")
	require.Equal(t, "2", keyAfter(55*time.Minute))
	for range 5*60 - 1 {
		require.Equal(t, "2", keyAfter(time.Second))
	}
	require.Less(t, searches, 20)
	require.Equal(t, 1, warnings)
	require.Equal(t, string(CauseNoCredentials), keyAfter(time.Second), "and never anonymous")

	failure = nil
	key := keyAfter(time.Second)
	require.Equal(t, fmt.Sprint(searches), key)
}

type cannedResponse struct {
	status int
	code   string
}

func (c cannedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: c.status, Body: io.NopCloser(strings.NewReader("<Error><Code>" + c.code + "</Code></Error>"))}, nil
}

func TestResponsesThatRejectCredentials(t *testing.T) {
	t.Parallel()
	for response, want := range map[cannedResponse]bool{
		{400, "ExpiredToken"}: true, {400, "TokenRefreshRequired"}: true, {403, "InvalidTokenId"}: true, {401, "Unauthorized"}: true,
		{403, "AccessDenied"}: false, {400, "BadDigest"}: false,
	} {
		isRejected := false
		_, err := rejectionWatch{response, func() { isRejected = true }}.RoundTrip(nil)
		require.NoError(t, err)
		require.Equal(t, want, isRejected, response)
	}
}
