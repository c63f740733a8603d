package gcs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

// attempts bounds the attempts of one request. Workers retry later anyway.
const attempts = 3

var retryBackoff = backoff.Policy{First: 300 * time.Millisecond, Max: time.Second}

// retry repeats a request after a transient failure, which the generated client does not.
func retry(ctx context.Context, request func() error) error {
	for attempt := 1; ; attempt++ {
		err := request()
		if !transient(err) || attempt == attempts || retryBackoff.Wait(ctx, attempt-1) != nil {
			return err
		}
	}
}

// transient holds for 408, 429, 5xx and broken connections. Some errors of the last kind have no type, such as that of
// an idle connection which the server closes, and net/http repeats no POST or DELETE after them.
func transient(err error) bool {
	cause := objectstore.CauseOf(err)
	if _, noResponse := errors.AsType[*url.Error](err); noResponse && cause == objectstore.CauseUnknown {
		return !errors.Is(err, context.Canceled)
	}
	return cause == objectstore.CauseThrottled || cause == objectstore.CauseUnavailable ||
		cause == objectstore.CauseUnreachable || cause == objectstore.CauseTimeout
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

// objectError classifies the error of a request for an existing object.
func objectError(err error) error {
	response, ok := errors.AsType[*googleapi.Error](err)
	switch {
	case !ok:
		return err
	case response.Code == http.StatusRequestedRangeNotSatisfiable:
		return objectstore.ErrShort
	case response.Code == http.StatusNotFound && namesMissingObject(messageOf(response)):
		return objectstore.ErrNotFound
	}
	return bucketError(err)
}

// namesMissingObject tells a missing object from a missing bucket and from a proxy's 404, which must not confirm a
// delete. Only the message differs; emulators send the short one.
func namesMissingObject(message string) bool {
	return strings.Contains(message, "No such object") || message == "Not Found"
}

// messageOf returns one line. The library leaves the error of a download undecoded, and that may be JSON too.
func messageOf(response *googleapi.Error) string {
	var body struct{ Error struct{ Message string } }
	_ = json.Unmarshal([]byte(response.Body), &body) // otherwise it is plain text
	return strings.Join(strings.Fields(cmp.Or(response.Message, body.Error.Message, response.Body)), " ")
}

// bucketError classifies the error of a request for which 404 can only mean the bucket.
func bucketError(err error) error {
	response, ok := errors.AsType[*googleapi.Error](err)
	if !ok {
		return err
	}
	message := messageOf(response)
	e := &objectstore.Error{
		Cause: objectstore.CauseOfStatus(response.Code),
		Err:   fmt.Errorf("the object store responded %d: %.300s", response.Code, message),
	}
	switch {
	case response.Code == http.StatusNotFound:
		e.Cause = objectstore.CauseNoBucket
	case response.Code < http.StatusTooManyRequests && strings.Contains(message, "KMS"):
		e.Cause = objectstore.CauseEncryption
	case slices.ContainsFunc(response.Errors, isRetained):
		e.Check = "the bucket's retention policy and the object's holds, which forbid deleting or replacing it"
	case e.Cause == objectstore.CauseDenied:
		e.Check = "that the service account has roles/storage.objectUser on the bucket, and a VM the access scope to write"
	case e.Cause == objectstore.CauseBadCredentials:
		e.Check = credentialSources
	}
	return e
}

func isRetained(item googleapi.ErrorItem) bool {
	return item.Reason == "retentionPolicyNotMet" || item.Reason == "objectUnderActiveHold"
}
