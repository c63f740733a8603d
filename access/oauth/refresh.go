package oauth

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// fetchPause limits the load on the provider, since anybody can send a token with an unknown key.
	fetchPause = time.Second
	// retryInterval follows a fetch that failed.
	retryInterval = 10 * time.Second
	// maxWait is how long a token waits for a fetch. It is well within the time that a Kafka client has to log in.
	maxWait = 5 * time.Second
)

// fetch is one attempt to refresh the keys, which all waiting tokens share.
type fetch struct {
	done      chan struct{}
	succeeded bool // set before done is closed
}

func newFetch() *fetch { return &fetch{done: make(chan struct{})} }

// Run refreshes the keys until ctx ends: at once, periodically, and for tokens with unknown keys. Call it once.
func (v *Verifier) Run(ctx context.Context) {
	failures, failing := lograte.Lines{For: time.Minute}, false
	for {
		interval := v.config.RefreshInterval
		err := v.refresh(ctx, failing)
		if failing = err != nil; failing && ctx.Err() == nil {
			interval = min(interval, retryInterval)
			failures.Say("", func() {
				v.logger.Warn("cannot fetch the keys of the OAuth provider; only tokens with known keys are accepted",
					"has_keys", v.keys.Load() != nil, "error", err)
			})
		}
		if sleep.For(ctx, v.pause) != nil {
			return
		}
		select {
		case <-v.wanted:
		case <-time.After(interval - v.pause):
		case <-ctx.Done():
			return
		}
	}
}

// refresh keeps the known keys after an error.
func (v *Verifier) refresh(ctx context.Context, wasFailing bool) error {
	current := v.beginFetch()
	keys, err := v.fetchKeys(ctx)
	if err != nil {
		close(current.done)
		return err
	}
	previous := v.keys.Swap(keys)
	current.succeeded = true
	close(current.done)
	v.warnOfSkippedKeys(previous, keys)
	changed := !bytes.Equal(v.export(previous), v.export(keys))
	switch {
	case !changed && !wasFailing:
	case len(keys.Keys) == 0:
		v.logger.Warn("the OAuth provider " + noUsableKey + "; all tokens are rejected")
	default:
		v.logger.Info("loaded the keys of the OAuth provider", "key_ids", keys.ids())
	}
	if changed {
		v.writeCache()
	}
	return nil
}

// warnOfSkippedKeys says it once, and not at every fetch. previous may be nil.
func (v *Verifier) warnOfSkippedKeys(previous, keys *keySet) {
	isKnown := previous != nil && slices.Equal(previous.skipped, keys.skipped)
	if len(keys.skipped) > 0 && !isKnown {
		v.logger.Warn("some keys of the OAuth provider cannot be used, so their tokens are rejected", "keys", keys.skipped)
	}
}

// beginFetch takes the fetch that tokens have been waiting for. Later ones wait for the next.
func (v *Verifier) beginFetch() *fetch {
	v.mu.Lock()
	defer v.mu.Unlock()
	select {
	case <-v.wanted:
	default:
	}
	current := v.next
	v.next = newFetch()
	return current
}

// awaitFetch reports whether the keys were fetched after the call. A fetch that is in progress does not count: it may
// predate a rotation, and Kafka clients treat a rejection as fatal.
func (v *Verifier) awaitFetch(ctx context.Context) bool {
	v.mu.Lock()
	next := v.next
	select {
	case v.wanted <- struct{}{}:
	default:
	}
	v.mu.Unlock()
	select {
	case <-next.done:
		return next.succeeded
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
	return false
}
