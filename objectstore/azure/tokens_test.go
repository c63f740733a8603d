package azure

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// tenant is Microsoft Entra ID and a storage account. Its tokens are numbered, and last an hour.
type tenant struct {
	*store
	issued, revokedUpTo, accepted atomic.Int32
	hangs                         atomic.Bool
}

// cachingCredential keeps its token until five minutes before the end, as those of azidentity do.
type cachingCredential struct {
	tenant *tenant
	token  azcore.AccessToken
}

func (c *cachingCredential) GetToken(ctx context.Context, _ policy.TokenRequestOptions) (azcore.AccessToken, error) {
	if time.Until(c.token.ExpiresOn) > 5*time.Minute {
		return c.token, nil
	}
	if c.tenant.hangs.Load() {
		<-ctx.Done()
		return azcore.AccessToken{}, ctx.Err()
	}
	c.token = azcore.AccessToken{Token: fmt.Sprint(c.tenant.issued.Add(1)), ExpiresOn: time.Now().Add(time.Hour)}
	return c.token, nil
}

func (e *tenant) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	response := &http.Response{StatusCode: http.StatusCreated, Header: http.Header{}, Body: http.NoBody, Request: request}
	var token int32
	_, _ = fmt.Sscanf(request.Header.Get("Authorization"), "Bearer %d", &token)
	if token <= e.revokedUpTo.Load() {
		response.StatusCode = http.StatusUnauthorized
		response.Header.Set("WWW-Authenticate", "Bearer resource_id=https://storage.example")
	} else {
		e.accepted.Store(token)
	}
	return response, nil
}

func newTenant(t *testing.T) *tenant {
	e := &tenant{}
	previous := entraID
	entraID = func() (azcore.TokenCredential, error) { return &cachingCredential{tenant: e}, nil }
	t.Cleanup(func() { entraID = previous })
	for _, name := range []string{"KEY", "SAS_TOKEN"} {
		t.Setenv("AZURE_STORAGE_"+name, "")
	}
	tokens := newEntraTokens(nil)
	t.Cleanup(tokens.cache.Close)
	client, err := connect(&objectstore.Config{S3: objectstore.S3Config{Endpoint: "https://storage.example", Bucket: "records"}}, e, tokens)
	require.NoError(t, err)
	e.store = &store{container: client}
	require.NoError(t, e.put(t))
	return e
}

func (e *tenant) put(t *testing.T) error {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	return e.Put(ctx, "a", strings.NewReader("x"), 1)
}

func TestRevokedTokenFailsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newTenant(t)
		e.revokedUpTo.Store(1)
		require.NoError(t, e.put(t))
		require.EqualValues(t, 2, e.issued.Load())
	})
}

func TestSilentIssuerFailsNoRequestWhileTheTokenIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newTenant(t)
		e.hangs.Store(true)
		for range 360 - 1 {
			time.Sleep(10 * time.Second)
			require.NoError(t, e.put(t))
		}
		time.Sleep(11 * time.Second)
		require.Error(t, e.put(t))
	})
}

func TestTokenIsReplacedBeforeItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newTenant(t)
		for range 59 * 6 {
			time.Sleep(10 * time.Second)
			require.NoError(t, e.put(t))
		}
		require.EqualValues(t, 2, e.accepted.Load())
	})
}
