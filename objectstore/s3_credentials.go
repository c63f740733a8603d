package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/cpnode/cpnode/internal/textfile"
)

const (
	// roleTimeout bounds a request for a role's credentials: outside AWS, the metadata address may drop packets.
	roleTimeout = 5 * time.Second
	// anonymousFor is the time between searches for credentials while there are none.
	anonymousFor = 30 * time.Second

	awsSources = "object.store.access.key and object.store.secret.key.file, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ~/.aws/credentials, or the node's IAM role"
)

func s3Credentials(c *Config) *credentials.Credentials {
	if c.S3.AccessKey != "" || c.S3.SecretKey != "" {
		return credentials.NewStaticV4(c.S3.AccessKey, c.S3.SecretKey, "")
	}
	chain := &awsChain{config: *c, required: c.URL != "", providers: []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}}
	role := &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")+os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") == "" {
		// Only the instance's metadata service remains. minio-go ignores the variables that configure it.
		if strings.EqualFold(textfile.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
			return credentials.New(chain)
		}
		role.Endpoint = textfile.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	}
	chain.providers = append(chain.providers, role)
	return credentials.New(chain)
}

// awsChain is the first provider that has credentials. Unlike minio-go's chain, it does not silently fall back to
// anonymous requests. credentials.Credentials serializes its calls.
type awsChain struct {
	config    Config
	providers []credentials.Provider
	required  bool // anonymous access is an error
	current   credentials.Provider
	searchAt  time.Time // while anonymous
}

func (a *awsChain) Retrieve() (credentials.Value, error) { return a.RetrieveWithCredContext(nil) }

func (a *awsChain) RetrieveWithCredContext(cc *credentials.CredContext) (v credentials.Value, err error) {
	for _, p := range a.providers {
		if v, err = p.RetrieveWithCredContext(cc); err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			v.AccessKeyID, v.SecretAccessKey, v.SessionToken = textfile.Value(v.AccessKeyID), textfile.Value(v.SecretAccessKey), textfile.Value(v.SessionToken)
			a.current, a.required = p, true // a failed renewal must not turn into anonymous requests
			return v, nil
		}
	}
	a.current = nil
	if a.required {
		a.searchAt = time.Time{}
		missing := errors.New("no AWS credentials found")
		if err != nil {
			missing = fmt.Errorf("%w: %w", missing, err)
		}
		return credentials.Value{}, &Error{Cause: CauseNoCredentials, Check: awsSources, Err: missing}
	}
	if a.searchAt.IsZero() {
		a.config.warn("object store: no credentials found, so requests are anonymous; check " + awsSources)
	}
	a.searchAt = time.Now().Add(anonymousFor)
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

func (a *awsChain) IsExpired() bool {
	if a.current != nil {
		return a.current.IsExpired()
	}
	return !time.Now().Before(a.searchAt)
}
