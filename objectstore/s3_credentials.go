package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	// searchTimeout bounds one search for credentials: outside AWS, the metadata address may drop packets.
	searchTimeout = 30 * time.Second
	// renewBefore their expiry, credentials are renewed. An instance's role has new ones by then.
	renewBefore = 5 * time.Minute
	// searchAgainAfter is the time between two searches while requests are anonymous, after a failed renewal, and for
	// credentials without an expiry: somebody may replace their file.
	searchAgainAfter = 30 * time.Second
	// leastSearchPause keeps requests from running a failing credential_process each.
	leastSearchPause = time.Second

	awsSources = "object.store.access.key and object.store.secret.key.file, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
		"the profile in ~/.aws, or the node's IAM role"
)

// loadAWSConfig reads the environment and the profile as all of AWS's tools do.
func loadAWSConfig(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	if profile := textfile.Getenv("AWS_PROFILE"); profile != os.Getenv("AWS_PROFILE") {
		options = append(options, config.WithSharedConfigProfile(profile))
	}
	return config.LoadDefaultConfig(ctx, options...)
}

// awsRegion is the region of the environment or the profile, if any.
func awsRegion(ctx context.Context) string {
	if region := cmp.Or(textfile.Getenv("AWS_REGION"), textfile.Getenv("AWS_DEFAULT_REGION")); region != "" {
		return region
	}
	loaded, _ := loadAWSConfig(ctx) // the search for credentials reports a broken profile
	return loaded.Region
}

// searchAWS runs the AWS SDK's credential chain from the start. region is for STS, if AWS's settings have none.
func searchAWS(ctx context.Context, region string) (aws.Credentials, error) {
	// The SDK would fail for a missing profile, although these keys take precedence over it.
	if env, err := config.NewEnvConfig(); err == nil && trimmed(env.Credentials).HasKeys() {
		return env.Credentials, nil
	}
	if found, ok := searchMarkedFile(); ok {
		return found, nil
	}
	loaded, err := loadAWSConfig(ctx,
		config.WithRegion(cmp.Or(awsRegion(ctx), region, "us-east-1")),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 0 })) // report the true expiry
	if err != nil {
		return aws.Credentials{}, err
	}
	return loaded.Credentials.Retrieve(ctx)
}

// searchMarkedFile reads the keys of a credentials file that begins with a byte order mark. The SDK would skip its
// first profile without a word.
func searchMarkedFile() (aws.Credentials, bool) {
	path := cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
	if content, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(content, []byte("\ufeff")) {
		return aws.Credentials{}, false
	}
	file := credentials.FileAWSCredentials{Filename: path, Profile: textfile.Getenv("AWS_PROFILE")}
	v, err := file.RetrieveWithCredContext(nil)
	found := aws.Credentials{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken,
		CanExpire: !v.Expiration.IsZero(), Expires: v.Expiration}
	return found, err == nil && found.HasKeys()
}

func trimmed(c aws.Credentials) aws.Credentials {
	c.AccessKeyID, c.SecretAccessKey = textfile.Value(c.AccessKeyID), textfile.Value(c.SecretAccessKey)
	c.SessionToken = textfile.Value(c.SessionToken)
	return c
}

// awsCredentials gives minio-go what the AWS SDK finds. The SDK's own cache would stall requests during a renewal, and
// fail them if it fails. This one renews in the background, and keeps credentials until they expire.
type awsCredentials struct {
	search func(context.Context) (aws.Credentials, error)
	warn   func(message string, args ...any)
	clock  clockwork.Clock

	ctx      context.Context
	cancel   context.CancelFunc
	searches sync.WaitGroup

	mu        sync.Mutex
	current   aws.Credentials
	failure   error         // of the last search
	required  bool          // anonymous access is an error
	searchAt  time.Time     // zero before the first search has ended
	searched  time.Time     // when the last search ended
	rejected  bool          // since then, the service has rejected a request's credentials
	searching chan struct{} // is closed when the running search ends; nil without one
}

var _ credentials.Provider = (*awsCredentials)(nil)

func newAWSCredentials(c *Config) *awsCredentials {
	region := c.S3.Region
	a := &awsCredentials{
		search: func(ctx context.Context) (aws.Credentials, error) { return searchAWS(ctx, region) },
		warn:   c.warn, clock: clockwork.NewRealClock(), required: c.URL != "",
	}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

func (a *awsCredentials) close() {
	a.mu.Lock()
	a.cancel()
	a.mu.Unlock()
	a.searches.Wait()
}

// IsExpired is always true, so that minio-go caches nothing itself.
func (*awsCredentials) IsExpired() bool { return true }

func (a *awsCredentials) Retrieve() (credentials.Value, error) { return a.RetrieveWithCredContext(nil) }

func (a *awsCredentials) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	if done := a.searchIfDue(); done != nil {
		<-done
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch c := a.current; {
	case a.valid():
		return credentials.Value{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken,
			SignerType: credentials.SignatureV4}, nil
	case !a.required:
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	expired := fmt.Errorf("the credentials from %s expired at %s", a.current.Source, a.current.Expires.Format(time.RFC3339))
	why := cmp.Or(a.failure, a.ctx.Err(), expired)
	return credentials.Value{}, &Error{Cause: CauseNoCredentials, Check: awsSources, Err: fmt.Errorf("no AWS credentials found: %w", why)}
}

func (a *awsCredentials) valid() bool {
	return a.current.HasKeys() && (!a.current.CanExpire || a.clock.Now().Before(a.current.Expires))
}

// searchIfDue returns what a request must wait for, or nil if it can go on with what there is.
func (a *awsCredentials) searchIfDue() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	due := !a.clock.Now().Before(a.searchAt) || a.rejected && a.clock.Since(a.searched) >= leastSearchPause
	if a.searching == nil && due && a.ctx.Err() == nil {
		a.searching = make(chan struct{})
		a.searches.Go(a.renew)
	}
	if anonymous := !a.required && !a.searchAt.IsZero(); anonymous || a.valid() && !a.rejected {
		return nil
	}
	return a.searching
}

// noteRejection makes the next request search again: the credentials may have been revoked, and replaced at their source.
func (a *awsCredentials) noteRejection() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rejected = true
}

func (a *awsCredentials) renew() {
	ctx, cancel := context.WithTimeout(a.ctx, searchTimeout)
	defer cancel()
	found, err := a.search(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err == nil:
		a.current, a.required = trimmed(found), true // a failed renewal must not turn into anonymous requests
	case a.failure != nil || a.ctx.Err() != nil: // said already, or of no interest
	case a.valid():
		a.warn("object store: cannot renew the AWS credentials, so the current "+
			"credentials are used until they expire", "error", oneLine(err))
	case !a.required:
		a.warn("object store: no credentials found, so requests are anonymous; check "+awsSources, "error", oneLine(err))
	}
	a.failure = err
	a.searched, a.rejected = a.clock.Now(), false
	a.searchAt = a.clock.Now().Add(a.pause())
	close(a.searching)
	a.searching = nil
}

// pause is the time until the next search.
func (a *awsCredentials) pause() time.Duration {
	left := a.current.Expires.Sub(a.clock.Now())
	switch {
	case a.required && !a.valid():
		return leastSearchPause
	case !a.current.CanExpire:
		return searchAgainAfter
	}
	return max(left-renewBefore, min(left/2, searchAgainAfter), leastSearchPause)
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
