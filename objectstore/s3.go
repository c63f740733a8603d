package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"golang.org/x/sync/errgroup"
)

// S3Config locates a bucket.
type S3Config struct {
	Endpoint string // URL: scheme, host and port
	Bucket   string
	Region   string // empty: discovered from the endpoint
	// AccessKey and SecretKey sign requests. If both are empty, the AWS credential chain applies: environment,
	// shared credentials file, instance role.
	AccessKey, SecretKey string
}

// S3 is a store in a bucket of an S3-compatible service. In a versioned bucket, Delete leaves the old versions.
type S3 struct {
	client    *minio.Client
	transport *http.Transport
	bucket    string
	single    atomic.Bool // the service has no multi-object delete
}

var _ Store = (*S3)(nil)

const (
	// s3Attempts bounds the attempts of one request. Workers retry later anyway.
	s3Attempts = 3
	// s3DeleteKeys is the protocol's limit on keys per delete request.
	s3DeleteKeys = 1000
	// s3SinglePutBytes is the largest object uploaded in one PUT. A multipart upload is billed per part and takes
	// two more round trips.
	s3SinglePutBytes = 256 << 20
)

// errUnanswered is for keys that a delete response omits.
var errUnanswered = errors.New("the object store's delete response omits the object")

// OpenS3 connects to a bucket, which must exist. If the credentials are scoped to a prefix, existence cannot be
// checked, and a missing bucket shows at first use.
func OpenS3(ctx context.Context, config S3Config) (*S3, error) {
	endpoint, err := url.Parse(config.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	secure := endpoint.Scheme == "https"
	transport, err := newS3Transport(secure)
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: s3Credentials(config), Secure: secure, Region: config.Region, MaxRetries: s3Attempts, Transport: failFast{transport},
	})
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	exists, err := client.BucketExists(ctx, config.Bucket)
	if err == nil && !exists {
		err = errors.New("the bucket does not exist")
	}
	if err != nil && minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
		transport.CloseIdleConnections()
		return nil, fmt.Errorf("object store: bucket %q: %w", config.Bucket, err)
	}
	s := &S3{client: client, transport: transport, bucket: config.Bucket}
	s.single.Store(s3utils.IsGoogleEndpoint(*endpoint))
	return s, nil
}

// KeepsVersions reports whether the bucket is versioned, so that deletes free no space. It is false if the
// credentials lack permission to check.
func (s *S3) KeepsVersions(ctx context.Context) bool {
	versions, err := s.client.GetBucketVersioning(ctx, s.bucket)
	return err == nil && versions.Enabled()
}

func s3Credentials(config S3Config) *credentials.Credentials {
	if config.AccessKey != "" || config.SecretKey != "" {
		return credentials.NewStaticV4(config.AccessKey, config.SecretKey, "")
	}
	return credentials.NewChainCredentials([]credentials.Provider{
		&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{},
	})
}

// List implements Store.
func (s *S3) List(ctx context.Context, prefix, after string, fn func(Object) bool) error {
	options := minio.ListObjectsOptions{Prefix: prefix, StartAfter: after, Recursive: true}
	for o := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if o.Err != nil {
			return o.Err
		}
		if !fn(Object{Key: o.Key, Size: o.Size, ModifiedAt: o.LastModified}) {
			return nil
		}
	}
	return ctx.Err()
}

// Stat implements Store.
func (s *S3) Stat(ctx context.Context, key string) (Object, error) {
	o, err := s.client.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	if err != nil {
		return Object{}, s3Error(key, err)
	}
	return Object{Key: key, Size: o.Size, ModifiedAt: o.LastModified}, nil
}

// Get implements Store.
func (s *S3) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	o, err := s.client.GetObject(ctx, s.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, s3Error(key, err)
	}
	if _, err := o.Stat(); err != nil { // the request is made here
		return nil, errors.Join(s3Error(key, err), o.Close())
	}
	return o, nil
}

// Put implements Store. The payload is not signed, which would take a pass of SHA-256 without
// TLS, and has no x-amz-checksum header, which several services refuse. TLS protects it in transit.
func (s *S3) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	_, err := s.client.PutObject(ctx, s.bucket, key, body, size, minio.PutObjectOptions{
		DisableContentSha256: true, DisableMultipart: size >= 0 && size <= s3SinglePutBytes,
	})
	return s3Error(key, err)
}

// s3Error adds the key to err, and maps a missing object to ErrNotFound.
func s3Error(key string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = ErrNotFound
	}
	return fmt.Errorf("%q: %w", key, err)
}

// Delete implements Store. It uses multi-object deletes of up to 1,000 keys if the service supports them. Only
// keys that the response lists as deleted are confirmed.
func (s *S3) Delete(ctx context.Context, keys []string) []error {
	errs := make([]error, 0, len(keys))
	for len(keys) > 0 {
		n := min(len(keys), s3DeleteKeys)
		if !s.single.Load() {
			some := s.deleteSome(ctx, keys[:n])
			if !slices.ContainsFunc(some, notImplemented) {
				errs, keys = append(errs, some...), keys[n:]
				continue
			}
			s.single.Store(true)
		}
		errs, keys = append(errs, s.deleteEach(ctx, keys[:n])...), keys[n:]
	}
	return errs
}

func notImplemented(err error) bool {
	var answer minio.ErrorResponse
	return errors.As(err, &answer) && (answer.StatusCode == http.StatusNotImplemented || answer.Code == "NotImplemented")
}

// deleteEach sends one request per key, several concurrently.
func (s *S3) deleteEach(ctx context.Context, keys []string) []error {
	const atOnce = 32
	errs := make([]error, len(keys))
	var requests errgroup.Group
	requests.SetLimit(atOnce)
	for i, key := range keys {
		requests.Go(func() error {
			errs[i] = s3Error(key, s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}))
			if errors.Is(errs[i], ErrNotFound) { // Google Cloud Storage reports absent objects
				errs[i] = nil
			}
			return nil
		})
	}
	_ = requests.Wait() // each key has its own error
	return errs
}

func (s *S3) deleteSome(ctx context.Context, keys []string) []error {
	outcome := make(map[string]error, len(keys))
	unanswered := errUnanswered
	objects := make(chan minio.ObjectInfo, len(keys))
	for _, key := range keys {
		if key != "" {
			objects <- minio.ObjectInfo{Key: key}
		}
	}
	close(objects)
	for r := range s.client.RemoveObjectsWithResult(ctx, s.bucket, objects, minio.RemoveObjectsOptions{}) {
		if r.ObjectName == "" { // an error of the whole request
			unanswered = r.Err
			continue
		}
		outcome[r.ObjectName] = r.Err
	}
	errs := make([]error, len(keys))
	for i, key := range keys {
		err, answered := outcome[key]
		if !answered {
			err = unanswered
		}
		errs[i] = s3Error(key, err)
		if errors.Is(errs[i], ErrNotFound) {
			errs[i] = nil
		}
	}
	return errs
}

// Close implements Store.
func (s *S3) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}
