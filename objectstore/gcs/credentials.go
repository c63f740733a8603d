package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/bearer"
)

const (
	googleEndpoint = "https://storage.googleapis.com"
	scope          = "https://www.googleapis.com/auth/devstorage.read_write"
	// tokenTimeout bounds a request for a token, which has no context of its own.
	tokenTimeout = 10 * time.Second

	credentialSources = "GOOGLE_APPLICATION_CREDENTIALS, `gcloud auth application-default login`, or the node's service account"
)

// tokenClient keeps no connections. Its requests are rare, and a silent HTTP/2 connection would fail one after the other.
var tokenClient = &http.Client{
	Timeout: tokenTimeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
}

// authorize returns the endpoint and its tokens. As in Google's libraries, STORAGE_EMULATOR_HOST names an emulator, which
// takes none.
func authorize(c *objectstore.Config) (string, *bearer.Cache, error) {
	if emulator := textfile.Getenv("STORAGE_EMULATOR_HOST"); emulator != "" && c.S3.Endpoint == "" {
		if !strings.Contains(emulator, "://") {
			emulator = "http://" + emulator
		}
		return emulator, nil, nil
	}
	source, err := findCredentials()
	if err != nil {
		return "", nil, noCredentials(err)
	}
	return cmp.Or(c.S3.Endpoint, googleEndpoint), bearer.NewCache(source.fetch, c.Logger), nil
}

func noCredentials(err error) error {
	return &objectstore.Error{
		Cause: objectstore.CauseNoCredentials, Check: credentialSources, Err: fmt.Errorf("no Google credentials found: %w", err),
	}
}

// tokenSource fetches tokens with Application Default Credentials.
type tokenSource struct {
	path string // of the credentials file, or empty
	json []byte // the credentials; nil for the service account of the VM or pod
}

// findCredentials follows the order of Application Default Credentials. It makes no request.
func findCredentials() (*tokenSource, error) {
	path := cmp.Or(textfile.Path(os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")), gcloudLogin())
	if path == "" {
		return &tokenSource{}, nil
	}
	json, err := readCredentials(path)
	return &tokenSource{path: path, json: json}, err
}

// gcloudLogin returns the path of the file that `gcloud auth application-default login` writes, or "" if it cannot be opened.
func gcloudLogin() string {
	home := os.Getenv("HOME")
	if home == "" {
		current, err := user.Current()
		if err != nil {
			return ""
		}
		home = current.HomeDir
	}
	path := filepath.Join(home, ".config", "gcloud", "application_default_credentials.json")
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	_ = file.Close() // it was not written
	return path
}

// readCredentials trims the file's contents, which Google's library does not, and checks them.
func readCredentials(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if data = textfile.Decode(data); textfile.Value(string(data)) == "" {
		return nil, fmt.Errorf("%s %w", path, textfile.ErrEmpty)
	}
	if _, err := newLibrarySource(context.Background(), data); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

func newLibrarySource(ctx context.Context, json []byte) (oauth2.TokenSource, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, tokenClient)
	found, err := google.CredentialsFromJSON(ctx, json, scope) //nolint:staticcheck // the operator's own file, of any type
	if err != nil {
		return nil, err
	}
	return found.TokenSource, nil
}

// fetch implements bearer.Fetch. It makes a new source each time, because the library's sources keep their token until its
// last seconds, and cannot be told to drop it.
func (s *tokenSource) fetch(ctx context.Context, _ bool) (bearer.Token, error) {
	if s.path == "" {
		return fetchFromMetadataServer(ctx)
	}
	// The key may have been rotated. A file that is missing or half written leaves the previous key in use.
	if json, err := readCredentials(s.path); err == nil {
		s.json = json
	}
	source, err := newLibrarySource(ctx, s.json)
	if err != nil {
		return bearer.Token{}, err
	}
	// Some sources ignore the context, and Close must not wait for their timeouts.
	var token *oauth2.Token
	done := make(chan error, 1)
	go func() {
		var err error
		token, err = source.Token()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return bearer.Token{}, ctx.Err()
	case err := <-done:
		if err != nil {
			return bearer.Token{}, tokenError(err)
		}
		return bearer.Token{Value: token.AccessToken, ExpiresAt: token.Expiry}, nil
	}
}

// tokenError gives a failed request for a token its cause.
func tokenError(err error) error {
	rejected, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return err
	case rejected.Response.StatusCode >= http.StatusTooManyRequests: // it says nothing of the credentials
		cause := objectstore.CauseOfStatus(rejected.Response.StatusCode)
		return &objectstore.Error{Cause: cause, Check: "the status of Google's token service", Err: err}
	}
	return &objectstore.Error{Cause: objectstore.CauseBadCredentials, Check: credentialSources, Err: err}
}
