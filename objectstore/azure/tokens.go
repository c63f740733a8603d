package azure

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/bearer"
)

// entraTokens gives the library the tokens of Microsoft Entra ID. It is also the policy that notices their rejection. The library
// repeats a request after a 401, but its credential would supply the same token again.
type entraTokens struct {
	cache   *bearer.Cache
	options atomic.Pointer[policy.TokenRequestOptions] // the latest, since the service's challenge can change the scope

	mu         sync.Mutex
	credential azcore.TokenCredential // nil before the first token
}

func newEntraTokens(logger *slog.Logger) *entraTokens {
	e := &entraTokens{}
	e.cache = bearer.NewCache(e.fetch, logger)
	return e
}

// GetToken implements azcore.TokenCredential.
func (e *entraTokens) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	if options.Claims != "" { // the service demands claims that no cached token has
		return e.requestToken(ctx, options, false)
	}
	e.options.Store(&options)
	token, err := e.cache.Get(ctx)
	// RefreshOn makes the library ask as often as it will, which is every 30 s. The cache decides when to renew.
	return azcore.AccessToken{Token: token.Value, ExpiresOn: token.ExpiresAt, RefreshOn: time.Now()}, err
}

// Do implements policy.Policy.
func (e *entraTokens) Do(request *policy.Request) (*http.Response, error) {
	response, err := request.Next()
	if err == nil && response.StatusCode == http.StatusUnauthorized {
		e.cache.Reject(strings.TrimPrefix(request.Raw().Header.Get("Authorization"), "Bearer "))
	}
	return response, err
}

func (e *entraTokens) fetch(ctx context.Context, wasRejected bool) (bearer.Token, error) {
	token, err := e.requestToken(ctx, *e.options.Load(), wasRejected)
	return bearer.Token{Value: token.Token, ExpiresAt: token.ExpiresOn}, err
}

func (e *entraTokens) requestToken(ctx context.Context, options policy.TokenRequestOptions, wasRejected bool) (azcore.AccessToken, error) {
	credential, err := e.credentialAfter(wasRejected)
	if err != nil {
		return azcore.AccessToken{}, credentialError(objectstore.CauseNoCredentials, "no Azure credentials found", err)
	}
	return classifiedTokens{credential}.GetToken(ctx, options)
}

// credentialAfter replaces the credential after a rejection, which is the only way to drop the token that it keeps.
func (e *entraTokens) credentialAfter(wasRejected bool) (azcore.TokenCredential, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.credential == nil || wasRejected {
		credential, err := entraID()
		if err != nil {
			return nil, err
		}
		e.credential = credential
	}
	return e.credential, nil
}
