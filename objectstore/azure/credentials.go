package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
)

const credentialSources = "object.store.secret.key.file, AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, AZURE_STORAGE_CONNECTION_STRING, `az login`, or the node's managed identity"

// retries are few and quick: workers retry later anyway.
var retries = policy.RetryOptions{MaxRetries: 2, RetryDelay: 200 * time.Millisecond, MaxRetryDelay: 2 * time.Second}

// entraID finds credentials as Azure's tools do. Tests replace it, because it asks the instance's metadata service.
var entraID = func() (azcore.TokenCredential, error) { return azidentity.NewDefaultAzureCredential(nil) }

// connect prefers the configuration to the variables of the Azure CLI, and both to Microsoft Entra ID, for which it uses tokens.
func connect(config *objectstore.Config, transport http.RoundTripper, tokens *entraTokens) (*container.Client, error) {
	c := &config.S3
	options := &container.ClientOptions{
		Transport: &http.Client{Transport: transport}, Retry: retries, PerCallPolicies: []policy.Policy{startFrom{}}}
	if text := textfile.Getenv("AZURE_STORAGE_CONNECTION_STRING"); text != "" && c.AccessKey == "" && c.SecretKey == "" && c.Endpoint == "" {
		client, err := container.NewClientFromConnectionString(text, c.Bucket, options)
		return client, credentialError(objectstore.CauseBadCredentials, "AZURE_STORAGE_CONNECTION_STRING", err)
	}
	account := cmp.Or(c.AccessKey, textfile.Getenv("AZURE_STORAGE_ACCOUNT"))
	key := cmp.Or(c.SecretKey, textfile.Getenv("AZURE_STORAGE_KEY"))
	if account == "" && (c.Endpoint == "" || key != "") {
		return nil, &objectstore.Error{
			Cause: objectstore.CauseNoCredentials, Check: "the storage account's name",
			Err: errors.New("no storage account is named: add ?account=NAME to the URL, or set AZURE_STORAGE_ACCOUNT"),
		}
	}
	address := strings.TrimSuffix(cmp.Or(c.Endpoint, "https://"+account+".blob.core.windows.net"), "/") + "/" + c.Bucket
	if key != "" {
		shared, err := container.NewSharedKeyCredential(account, key)
		if err != nil {
			return nil, credentialError(objectstore.CauseBadCredentials, "the account key", err)
		}
		if c.SecretKey != "" && config.RenewedSecretKey != nil {
			options.PerCallPolicies = append(options.PerCallPolicies, renewKey{shared, config.RenewedSecretKey.Current})
		}
		return container.NewClientWithSharedKeyCredential(address, shared, options)
	}
	if signature := textfile.Getenv("AZURE_STORAGE_SAS_TOKEN"); signature != "" {
		return container.NewClientWithNoCredential(address+"?"+strings.TrimPrefix(signature, "?"), options)
	}
	options.PerRetryPolicies = append(options.PerRetryPolicies, tokens)
	return container.NewClient(address, tokens, options)
}

// renewKey has each request signed with the present account key.
type renewKey struct {
	credential *container.SharedKeyCredential
	current    func() string
}

func (r renewKey) Do(request *policy.Request) (*http.Response, error) {
	_ = r.credential.SetAccountKey(r.current()) // one that is not base64 leaves the previous key in use
	return request.Next()
}

func credentialError(cause objectstore.Cause, what string, err error) error {
	if err == nil {
		return nil
	}
	return &objectstore.Error{Cause: cause, Check: credentialSources, Err: fmt.Errorf("%s: %s", what, strings.Join(strings.Fields(err.Error()), " "))}
}

// classifiedTokens gives a failed token request its cause.
type classifiedTokens struct{ azcore.TokenCredential }

func (c classifiedTokens) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := c.TokenCredential.GetToken(ctx, options)
	if refused, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok && refused.RawResponse != nil {
		if status := refused.RawResponse.StatusCode; status >= http.StatusTooManyRequests { // says nothing of the credentials
			return token, &objectstore.Error{
				Cause: objectstore.CauseOfStatus(status), Check: "the status of Microsoft Entra ID",
				Err: fmt.Errorf("the request for a token failed with %d", status),
			}
		}
		return token, credentialError(objectstore.CauseBadCredentials, "Microsoft Entra ID issued no token", err)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return token, err
	}
	return token, credentialError(objectstore.CauseNoCredentials, "no Azure credentials found", err)
}
