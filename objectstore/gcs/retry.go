package gcs

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/internal/remote"
)

// attempts bounds the attempts of one request. Workers retry later anyway.
const attempts = 3

var retryBackoff = backoff.Policy{First: 300 * time.Millisecond, Max: time.Second}

// retry repeats a request after a transient failure.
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
		cause == objectstore.CauseUnreachable || cause == objectstore.CauseInterrupted || cause == objectstore.CauseTimeout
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
