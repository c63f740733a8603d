package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

// S3Config locates a bucket.
type S3Config struct {
	Endpoint string // URL: scheme, host and port; empty: AWS
	Bucket   string
	Region   string // empty: that of AWS's environment or profile if the bucket is there, else discovered from the endpoint
	// AccessKey and SecretKey sign requests. If both are empty, the AWS SDK's credential chain applies.
	AccessKey, SecretKey string
	// KMSKey is the key with which the service encrypts new objects; empty: the bucket's default.
	KMSKey string
	// Checksum is one of the Checksum constants; empty: ChecksumAuto.
	Checksum string
	// Addressing is one of the Addressing constants; empty: AddressingAuto.
	Addressing string
}

// The values of S3Config.Addressing.
const (
	AddressingAuto    = "auto"    // virtual-hosted on AWS, Google Cloud and Alibaba Cloud, and otherwise path
	AddressingPath    = "path"    // https://endpoint/bucket/key
	AddressingVirtual = "virtual" // https://bucket.endpoint/key
)

var bucketLookups = map[string]minio.BucketLookupType{
	"": minio.BucketLookupAuto, AddressingAuto: minio.BucketLookupAuto,
	AddressingPath: minio.BucketLookupPath, AddressingVirtual: minio.BucketLookupDNS,
}

// S3 is a store in a bucket of an S3-compatible service. In a versioned bucket, Delete leaves the old versions.
type S3 struct {
	client     *minio.Client
	transport  *remote.Transport
	hazards    *hazardWatch
	lifecycle  *lifecycleWatch // nil unless Open has started it
	found      *awsCredentials // nil with configured keys
	bucket     string
	encryption encrypt.ServerSide // nil: the bucket's default
	checksums  checksumState
	etags      atomic.Bool // the service has confirmed an upload with an ETag
	plainGets  atomic.Bool // the service rejects downloads that request a checksum
	aes256     atomic.Bool // the bucket's policy demands the header of SSE-S3
	single     atomic.Bool // the service has no multi-object delete
}

var _ Store = (*S3)(nil)

const (
	// s3Attempts bounds the attempts of one request. Workers retry later anyway.
	s3Attempts = 3
	// s3DeleteKeys is the protocol's limit on keys per delete request.
	s3DeleteKeys = 1000
)

// errUnanswered is for keys that a delete response omits.
var errUnanswered = errors.New("the object store's delete response omits the object")

// OpenS3 connects to a bucket, which must exist. If the credentials are scoped to a prefix, existence cannot be
// checked, and a missing bucket shows at first use.
func OpenS3(ctx context.Context, config S3Config) (*S3, error) {
	return openS3(ctx, &Config{S3: config})
}

// openS3 tries the region of AWS's tools first. It is only a guess: on EKS it is the cluster's, wherever the bucket is.
func openS3(ctx context.Context, c *Config) (*S3, error) {
	if c.S3.Region != "" {
		return connectOnAnyStack(ctx, c, connectS3)
	}
	guess := *c
	guess.S3.Region = awsRegion(ctx)
	s, err := connectOnAnyStack(ctx, &guess, connectS3)
	response, _ := errors.AsType[minio.ErrorResponse](err)
	elsewhere := response.StatusCode == http.StatusMovedPermanently || response.StatusCode == http.StatusBadRequest
	if guess.S3.Region != "" && elsewhere {
		return connectOnAnyStack(ctx, c, connectS3)
	}
	return s, err
}

func connectS3(ctx context.Context, c *Config) (*S3, error) {
	s, err := newS3(c)
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	exists, err := s.client.BucketExists(ctx, s.bucket)
	if err == nil && !exists {
		err = minio.ErrorResponse{Code: minio.NoSuchBucket, Message: "the bucket does not exist"}
	}
	if minio.ToErrorResponse(err).StatusCode == http.StatusBadRequest { // the response to a HEAD has no error code
		if listed := listOne(ctx, s.client, s.bucket, c.Prefix); CauseOf(listed) == CauseAddressing {
			return nil, errors.Join(fmt.Errorf("object store: bucket %q: %w", s.bucket, listed), s.Close())
		}
	}
	if err != nil && minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
		return nil, errors.Join(fmt.Errorf("object store: bucket %q: %w", s.bucket, classifyS3(err)), s.Close())
	}
	return s, nil
}

func newS3(c *Config) (*S3, error) {
	endpoint, err := url.Parse(c.S3.endpoint())
	if err != nil {
		return nil, err
	}
	secure := endpoint.Scheme == "https"
	s := &S3{bucket: c.S3.Bucket}
	if s.transport, err = remote.NewTransport(secure); err != nil {
		return nil, err
	}
	if c.S3.KMSKey != "" {
		if s.encryption, err = encrypt.NewSSEKMS(c.S3.KMSKey, nil); err != nil {
			return nil, err
		}
	}
	google := s3utils.IsGoogleEndpoint(*endpoint)
	s.single.Store(google)
	s.checksums.set(initialChecksumMode(c.S3.Checksum, s3utils.IsAmazonEndpoint(*endpoint), google))
	s.hazards = &hazardWatch{next: s.transport, warn: c.warn}
	var transport http.RoundTripper = deleteMarkerWatch{s.hazards}
	keys := credentials.NewStaticV4(c.S3.AccessKey, c.S3.SecretKey, "")
	if c.S3.AccessKey == "" && c.S3.SecretKey == "" {
		s.found = newAWSCredentials(c)
		keys, transport = credentials.New(s.found), rejectionWatch{transport, s.found.noteRejection}
	} else if c.RenewedSecretKey != nil {
		renewed := newRenewedKeys(c, s.transport)
		keys, transport = credentials.New(renewed), denialWatch{transport, &renewed.denied}
	}
	s.client, err = c.S3.newClient(keys, failFast{transport})
	return s, err
}

// listOne makes one request for a listing, and returns its error.
func listOne(ctx context.Context, client *minio.Client, bucket, prefix string) error {
	for o := range client.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true, MaxKeys: 1}) {
		return classifyS3(o.Err)
	}
	return ctx.Err()
}

// keepsVersions reports whether the bucket is versioned, so that deletes free no space. It is false if the
// credentials lack permission to check.
func (s *S3) keepsVersions(ctx context.Context) bool {
	versions, err := s.client.GetBucketVersioning(ctx, s.bucket)
	return err == nil && versions.Enabled()
}

// List implements Store.
func (s *S3) List(ctx context.Context, prefix, after string, fn func(Object) bool) error {
	if after < prefix { // it excludes nothing, but SeaweedFS would list nothing
		after = ""
	}
	options := minio.ListObjectsOptions{Prefix: prefix, StartAfter: after, Recursive: true}
	for o := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if o.Err != nil {
			return classifyS3(o.Err)
		}
		listed := Object{
			Key: o.Key, Size: o.Size, ModifiedAt: o.LastModified,
			IsArchived: isArchiveClass(o.StorageClass), MayBeArchived: o.StorageClass == "INTELLIGENT_TIERING",
		}
		if !fn(listed) {
			return nil
		}
	}
	return ctx.Err()
}

// Stat implements Store.
func (s *S3) Stat(ctx context.Context, key string) (Object, error) {
	ctx = watchForDeleteMarker(ctx)
	o, err := s.client.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	if err != nil {
		return Object{}, s.readError(ctx, key, err)
	}
	isRestored := o.Restore != nil && !o.Restore.OngoingRestore
	class := cmp.Or(o.StorageClass, o.Metadata.Get("X-Amz-Storage-Class"))
	isInArchiveTier := o.Headers.Get("X-Amz-Archive-Status") != "" // of Intelligent-Tiering; a restore moves the object out of it
	isArchived := isInArchiveTier || (isArchiveClass(class) && !isRestored)
	return Object{Key: key, Size: o.Size, ModifiedAt: o.LastModified, IsArchived: isArchived}, nil
}

func isArchiveClass(class string) bool { return class == "GLACIER" || class == "DEEP_ARCHIVE" }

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
	return remote.DeleteEach(keys, func(key string) error {
		return s3Error(key, s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}))
	})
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
	if s.lifecycle != nil {
		s.lifecycle.close()
	}
	if s.found != nil {
		s.found.close()
	}
	s.transport.CloseIdleConnections()
	return nil
}
