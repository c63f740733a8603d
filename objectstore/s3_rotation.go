package objectstore

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// trialTimeout bounds the trial of a new secret key, for which requests wait.
	trialTimeout = 2 * time.Second
	// leastTrialPause spaces the trials while requests are denied, and trialPause otherwise.
	leastTrialPause = time.Second
	trialPause      = 5 * time.Minute
)

type keyPair struct{ access, secret string }

// renewedKeys are a configured pair that may change. A new secret key is used only once the service has accepted it: when a
// whole pair is rotated, its access key may not be known yet, and the old pair still works.
type renewedKeys struct {
	latest       func() string                        // the secret key
	latestAccess func() string                        // is asked only for a trial, since it may read a whole configuration
	try          func(context.Context, keyPair) error // sends a request that changes nothing
	warn         func(message string, args ...any)
	clock        clockwork.Clock
	denied       atomic.Bool // a request got 401 or 403 since the last trial

	mu      sync.Mutex
	inUse   keyPair
	tried   string
	triedAt time.Time
}

func (*renewedKeys) IsExpired() bool { return true }

func (k *renewedKeys) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

func (k *renewedKeys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if latest := k.latest(); latest != k.inUse.secret && k.trialIsDue(latest) {
		k.consider(latest)
	}
	return credentials.Value{AccessKeyID: k.inUse.access, SecretAccessKey: k.inUse.secret, SignerType: credentials.SignatureV4}, nil
}

// trialIsDue also holds after a denial: the service may have changed the secret key later than the file did.
func (k *renewedKeys) trialIsDue(latest string) bool {
	since := k.clock.Since(k.triedAt)
	return latest != k.tried || since >= trialPause || since >= leastTrialPause && k.denied.Load()
}

func (k *renewedKeys) consider(latest string) {
	ctx, cancel := context.WithTimeout(context.Background(), trialTimeout)
	defer cancel()
	pair := keyPair{k.latestAccess(), latest}
	err := k.try(ctx, pair)
	// Without the permission to list, the trial is denied to the right key too.
	if err == nil || CauseOf(err) == CauseDenied && CauseOf(k.try(ctx, k.inUse)) == CauseBadCredentials {
		k.inUse = pair
	} else if latest != k.tried {
		k.warn("object store: the new secret key does not work with this access key, so the previous one stays in use; "+
			"if the whole pair was rotated, change object.store.access.key in the configuration file, or restart with the new one",
			"access_key", pair.access, "error", oneLine(err))
	}
	k.tried, k.triedAt = latest, k.clock.Now()
	k.denied.Store(false)
}

// denialWatch is a transport that notes rejected requests.
type denialWatch struct {
	next   http.RoundTripper
	denied *atomic.Bool
}

func (w denialWatch) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(request)
	if err == nil && (response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusUnauthorized) {
		w.denied.Store(true)
	}
	return response, err
}

// newRenewedKeys tries a secret key by listing one object under the prefix.
func newRenewedKeys(c *Config, transport http.RoundTripper) *renewedKeys {
	config := c.S3
	prefix := cmp.Or(c.UntrimmedPrefix, c.Prefix)
	latestAccess := func() string { return config.AccessKey }
	if c.RenewedAccessKey != nil {
		latestAccess = c.RenewedAccessKey.Current
	}
	return &renewedKeys{
		inUse: keyPair{config.AccessKey, config.SecretKey}, latest: c.RenewedSecretKey.Current, latestAccess: latestAccess,
		warn: c.warn, clock: clockwork.NewRealClock(),
		try: func(ctx context.Context, pair keyPair) error {
			client, err := config.newClient(credentials.NewStaticV4(pair.access, pair.secret, ""), transport)
			if err != nil {
				return err
			}
			return listOne(ctx, client, config.Bucket, prefix)
		},
	}
}
