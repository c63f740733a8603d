package gcs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/bearer"
)

const (
	// defaultMetadataHost applies unless GCE_METADATA_HOST is set, as in Google's libraries.
	defaultMetadataHost = "169.254.169.254"
	metadataTokenPath   = "/computeMetadata/v1/instance/service-accounts/default/token"
	// metadataDialTimeout is short, because outside Google Cloud the address may not respond at all.
	metadataDialTimeout = 2 * time.Second
	maxTokenBytes       = 64 << 10
)

// metadataClient uses no proxy.
var metadataClient = &http.Client{
	Timeout:   tokenTimeout,
	Transport: &http.Transport{DialContext: (&net.Dialer{Timeout: metadataDialTimeout}).DialContext, DisableKeepAlives: true},
}

// fetchFromMetadataServer requests a token for the service account of the VM or pod.
//
// Google's library first tests whether it runs on Google Cloud, and keeps the result until the process ends. The metadata server of
// GKE may not respond during a pod's first seconds, so that library would never find credentials there.
func fetchFromMetadataServer(ctx context.Context) (bearer.Token, error) {
	host := cmp.Or(textfile.Getenv("GCE_METADATA_HOST"), defaultMetadataHost)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+metadataTokenPath+"?scopes="+url.QueryEscape(scope), nil)
	if err != nil {
		return bearer.Token{}, noCredentials(err)
	}
	request.Header.Set("Metadata-Flavor", "Google")
	response, err := metadataClient.Do(request)
	if err != nil {
		return bearer.Token{}, noCredentials(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		err := fmt.Errorf("the metadata server responded %s", response.Status)
		if response.StatusCode < http.StatusTooManyRequests {
			return bearer.Token{}, noCredentials(err)
		}
		cause := objectstore.CauseOfStatus(response.StatusCode)
		return bearer.Token{}, &objectstore.Error{Cause: cause, Check: "the metadata server of the VM or pod", Err: err}
	}
	var token struct {
		Value   string `json:"access_token"`
		Seconds int64  `json:"expires_in"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxTokenBytes)).Decode(&token)
	if err != nil || token.Value == "" || token.Seconds <= 0 {
		return bearer.Token{}, noCredentials(errors.New("the response of the metadata server has no token"))
	}
	return bearer.Token{Value: token.Value, ExpiresAt: time.Now().Add(time.Duration(token.Seconds) * time.Second)}, nil
}
