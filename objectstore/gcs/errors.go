package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

const (
	// attempts bounds the attempts of one request. Workers retry later anyway.
	attempts = 3
	backoff  = 200 * time.Millisecond
)

// retry repeats a request after a transient failure, which the generated client does not.
func retry(ctx context.Context, request func() error) error {
	for attempt := 1; ; attempt++ {
		err := request()
		cause := objectstore.CauseOf(err)
		transient := cause == objectstore.CauseThrottled || cause == objectstore.CauseUnavailable ||
			cause == objectstore.CauseUnreachable || cause == objectstore.CauseTimeout
		if !transient || attempt == attempts || sleep.For(ctx, rand.N(backoff<<attempt)) != nil {
			return err
		}
	}
}

func retryKey(ctx context.Context, key string, request func() error) error {
	if key == "" {
		return remote.ErrEmptyKey
	}
	if err := retry(ctx, request); err != nil {
		return fmt.Errorf("%q: %w", key, err)
	}
	return nil
}

// objectError classifies the error of a request for an existing object. Only the message tells a missing bucket from
// a missing object.
func objectError(err error) error {
	response, ok := errors.AsType[*googleapi.Error](err)
	switch {
	case !ok:
		return err
	case response.Code == http.StatusRequestedRangeNotSatisfiable:
		return objectstore.ErrShort
	case response.Code == http.StatusNotFound && !strings.Contains(response.Message+response.Body, "bucket does not exist"):
		return objectstore.ErrNotFound
	}
	return bucketError(err)
}

// bucketError classifies the error of a request for which 404 can only mean the bucket.
func bucketError(err error) error {
	response, ok := errors.AsType[*googleapi.Error](err)
	if !ok {
		return err
	}
	message := strings.Join(strings.Fields(cmp.Or(response.Message, response.Body)), " ")
	e := &objectstore.Error{
		Cause: objectstore.CauseOfStatus(response.Code),
		Err:   fmt.Errorf("the object store responded %d: %.300s", response.Code, message),
	}
	switch {
	case response.Code == http.StatusNotFound:
		e.Cause = objectstore.CauseNoBucket
	case response.Code < http.StatusTooManyRequests && strings.Contains(message, "KMS"):
		e.Cause = objectstore.CauseEncryption
	case e.Cause == objectstore.CauseDenied:
		e.Check = "that the service account has roles/storage.objectUser on the bucket, and a VM the access scope to write"
	case e.Cause == objectstore.CauseBadCredentials:
		e.Check = credentialSources
	}
	return e
}
