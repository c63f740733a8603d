package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	googleEndpoint = "https://storage.googleapis.com"
	scope          = "https://www.googleapis.com/auth/devstorage.read_write"
	// tokenTimeout bounds a request for a token, which has no context of its own.
	tokenTimeout = 10 * time.Second

	credentialSources = "GOOGLE_APPLICATION_CREDENTIALS, `gcloud auth application-default login`, or the node's service account"
)

// authorize returns the endpoint, and a transport that adds credentials. As in Google's libraries,
// STORAGE_EMULATOR_HOST names an emulator, which takes none.
func authorize(endpoint string, base http.RoundTripper) (string, http.RoundTripper, error) {
	if emulator := textfile.Getenv("STORAGE_EMULATOR_HOST"); emulator != "" && endpoint == "" {
		if !strings.Contains(emulator, "://") {
			emulator = "http://" + emulator
		}
		return emulator, base, nil
	}
	// The token source keeps this context for renewals, so it must outlive Open.
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: tokenTimeout})
	found, err := findCredentials(ctx)
	if err != nil {
		return "", nil, &objectstore.Error{
			Cause: objectstore.CauseNoCredentials, Check: credentialSources, Err: fmt.Errorf("no Google credentials found: %w", err),
		}
	}
	return cmp.Or(endpoint, googleEndpoint), &oauth2.Transport{Source: classifiedTokens{found.TokenSource}, Base: base}, nil
}

// findCredentials finds Application Default Credentials. It reads their file itself, to trim its name and contents.
func findCredentials(ctx context.Context) (*google.Credentials, error) {
	path := textfile.Path(os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"))
	if path == "" {
		return google.FindDefaultCredentials(ctx, scope)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if data, err = textfile.Text(data); err == nil && textfile.Value(string(data)) == "" {
		err = textfile.ErrEmpty
	}
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	found, err := google.CredentialsFromJSON(ctx, data, scope) //nolint:staticcheck // the operator's own file, of any type
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return found, nil
}

// classifiedTokens gives a refused token request its cause.
type classifiedTokens struct{ oauth2.TokenSource }

func (c classifiedTokens) Token() (*oauth2.Token, error) {
	token, err := c.TokenSource.Token()
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refused.Response.StatusCode < http.StatusTooManyRequests {
		err = &objectstore.Error{Cause: objectstore.CauseBadCredentials, Check: credentialSources, Err: err}
	}
	return token, err
}
