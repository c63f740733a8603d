// Package gcs is the object store for Google Cloud Storage. Importing it makes gs:// available to
// [objectstore.Open]. It uses the JSON API, whose client is far smaller than the gRPC one.
package gcs

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"time"

	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"
	storage "google.golang.org/api/storage/v1"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

func init() { objectstore.Register(objectstore.TypeGCS, open) }

const (
	pageKeys    = 1000
	contentType = "application/octet-stream"
	metadata    = "name,size,updated"
)

type store struct {
	objects        *storage.ObjectsService
	transport      *remote.Transport
	bucket, kmsKey string
}

var _ remote.RangeReader = (*store)(nil)

func open(ctx context.Context, c *objectstore.Config) (objectstore.Store, error) {
	transport, err := remote.NewTransport(true)
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	endpoint, authorized, err := authorize(c.S3.Endpoint, transport)
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	service, err := storage.NewService(ctx, option.WithHTTPClient(&http.Client{Transport: authorized}),
		option.WithEndpoint(strings.TrimSuffix(endpoint, "/")+"/storage/v1/"))
	if err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	s := &store{objects: service.Objects, transport: transport, bucket: c.S3.Bucket, kmsKey: c.S3.KMSKey}
	// A listing proves that the bucket exists, without a permission on the bucket itself.
	_, err = s.page(ctx, s.objects.List(s.bucket).Prefix(c.Prefix).MaxResults(1))
	if err != nil && objectstore.CauseOf(err) != objectstore.CauseDenied {
		return nil, errors.Join(fmt.Errorf("object store: bucket %q: %w", s.bucket, err), s.Close())
	}
	return s, nil
}

func (s *store) page(ctx context.Context, call *storage.ObjectsListCall) (page *storage.Objects, err error) {
	err = retry(ctx, func() error {
		page, err = call.Context(ctx).Fields("nextPageToken", "items("+metadata+")").Do()
		return bucketError(err)
	})
	return page, err
}

// List implements objectstore.Store.
func (s *store) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	call := s.objects.List(s.bucket).Prefix(prefix).MaxResults(pageKeys)
	if after != "" {
		call.StartOffset(after) // inclusive
	}
	for previous, token := "", ""; ; call.PageToken(token) {
		page, err := s.page(ctx, call)
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			o, err := object(item)
			if err != nil {
				return err
			}
			if o.Key <= previous { // callers rely on the order to tell that an object is missing
				return fmt.Errorf("the listing has %q after %q", o.Key, previous)
			}
			if previous = o.Key; o.Key > after && !fn(o) {
				return nil
			}
		}
		if page.NextPageToken == "" {
			return nil
		}
		if page.NextPageToken == token {
			return remote.ErrRepeatedPage
		}
		token = page.NextPageToken
	}
}

// object insists on the time: a zero time would make a new object look old enough to delete.
func object(item *storage.Object) (objectstore.Object, error) {
	if item == nil {
		return objectstore.Object{}, errors.New("the response has no object metadata")
	}
	modified, err := time.Parse(time.RFC3339, item.Updated)
	if err != nil {
		return objectstore.Object{}, fmt.Errorf("%q: invalid modification time: %w", item.Name, err)
	}
	return objectstore.Object{Key: item.Name, Size: int64(item.Size), ModifiedAt: modified}, nil
}

// Stat implements objectstore.Store.
func (s *store) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	var item *storage.Object
	err := retryKey(ctx, key, func() (err error) {
		item, err = s.objects.Get(s.bucket, key).Context(ctx).Fields(metadata).Do()
		return objectError(err)
	})
	if err != nil {
		return objectstore.Object{}, err
	}
	return object(item)
}

// Get implements objectstore.Store.
func (s *store) Get(ctx context.Context, key string) (body io.ReadCloser, err error) {
	err = retryKey(ctx, key, func() error {
		response, err := s.objects.Get(s.bucket, key).Context(ctx).Download() //nolint:bodyclose // the caller closes it
		if err == nil {
			body = response.Body
		}
		return objectError(err)
	})
	return body, err
}

// FillRange implements remote.RangeReader.
func (s *store) FillRange(ctx context.Context, key string, from int64, into []byte) error {
	if key == "" {
		return remote.ErrEmptyKey
	}
	call := s.objects.Get(s.bucket, key).Context(ctx)
	call.Header().Set("Range", fmt.Sprintf("bytes=%d-%d", from, from+int64(len(into))-1))
	response, err := call.Download() //nolint:bodyclose // FillFrom closes it
	if err != nil {
		return objectError(err)
	}
	return remote.FillFrom(response, from, into)
}

// Put implements objectstore.Store. It is one request, which the service checks against a CRC32C.
func (s *store) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	body, err := remote.NewBody(r, size)
	if err != nil {
		return fmt.Errorf("%q: %w", key, err)
	}
	defer body.Close()
	crc, err := body.Sum(crc32.New(crc32.MakeTable(crc32.Castagnoli)))
	if err != nil {
		return fmt.Errorf("%q: %w", key, err)
	}
	return retryKey(ctx, key, func() error {
		call := s.objects.Insert(s.bucket, &storage.Object{Name: key, Crc32c: base64.StdEncoding.EncodeToString(crc)})
		if s.kmsKey != "" {
			call.KmsKeyName(s.kmsKey)
		}
		_, err := call.Media(body.Reader(), googleapi.ChunkSize(0), googleapi.ContentType(contentType)).Context(ctx).Fields("name").Do()
		return bucketError(err)
	})
}

// Delete implements objectstore.Store.
func (s *store) Delete(ctx context.Context, keys []string) []error {
	return remote.DeleteEach(keys, func(key string) error {
		return retryKey(ctx, key, func() error { return objectError(s.objects.Delete(s.bucket, key).Context(ctx).Do()) })
	})
}

// Close implements objectstore.Store.
func (s *store) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}
