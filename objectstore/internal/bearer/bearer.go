// Package bearer keeps the OAuth access token of a store. The caches of the clouds' libraries hold on to a token that the store has
// rejected, and renew within a request, which then shares the renewal's delay or failure.
package bearer

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	fetchTimeout = 30 * time.Second
	// minPause spaces the fetches, however many requests fail.
	minPause = time.Second
	// retryPause follows a failed renewal, unless the token expires sooner.
	retryPause = 30 * time.Second
	// defaultLifetime applies to a token whose issuer names no expiry.
	defaultLifetime = time.Hour
)

var errExpired = errors.New("the new access token has already expired: check time synchronization")

// Token is an access token.
type Token struct {
	Value     string
	ExpiresAt time.Time
}

func (t Token) isValid() bool { return time.Now().Before(t.ExpiresAt) }

// Fetch asks the issuer for a token. wasRejected says that the store has rejected the previous one. Calls do not overlap.
type Fetch func(ctx context.Context, wasRejected bool) (Token, error)

// Cache renews a token in the background when half of its life has passed. It is safe for concurrent use.
type Cache struct {
	fetch  Fetch
	logger *slog.Logger // may be nil

	ctx      context.Context
	cancel   context.CancelFunc
	renewals sync.WaitGroup

	mu         sync.Mutex
	token      Token
	failure    error // of the last fetch
	renewAt    time.Time
	isRejected bool          // the store has rejected token since the last fetch
	rejectedAt time.Time     // when isRejected was last set
	renewing   chan struct{} // is closed when the running renewal ends; nil without one
}

// NewCache fetches nothing before the first Get. Only a cache that was used needs to be closed.
func NewCache(fetch Fetch, logger *slog.Logger) *Cache {
	c := &Cache{fetch: fetch, logger: logger}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close ends a running renewal, and waits for it.
func (c *Cache) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.renewals.Wait()
}

// Get waits for the issuer only if the token has expired or was rejected. It returns a rejected token if there is no other,
// because the rejection may have been a passing fault of the store.
func (c *Cache) Get(ctx context.Context) (Token, error) {
	if done := c.renewIfDue(); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return Token{}, ctx.Err()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.token.isValid():
		return c.token, nil
	case c.ctx.Err() != nil:
		return Token{}, c.ctx.Err()
	case c.failure != nil:
		return Token{}, c.failure
	}
	return c.token, nil // it has expired during this call, and the store decides
}

// Reject makes the next Get fetch another token. It ignores late responses to an earlier token, and acts at most once in minPause.
func (c *Cache) Reject(value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value == c.token.Value && time.Since(c.rejectedAt) >= minPause {
		c.isRejected = true
		c.rejectedAt = time.Now()
	}
}

// renewIfDue returns what a request must wait for, or nil if it can use the present token.
func (c *Cache) renewIfDue() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	isUsable := c.token.isValid() && !c.isRejected
	isDue := !isUsable || !time.Now().Before(c.renewAt)
	canStart := c.renewing == nil && c.ctx.Err() == nil
	if isDue && canStart {
		var delay time.Duration
		if !c.token.isValid() { // every request is due then, and they must not flood a failing issuer
			delay = min(time.Until(c.renewAt), minPause)
		}
		wasRejected := c.isRejected
		c.renewing = make(chan struct{})
		c.renewals.Go(func() { c.renew(delay, wasRejected) })
	}
	if isUsable {
		return nil
	}
	return c.renewing
}

func (c *Cache) renew(delay time.Duration, wasRejected bool) {
	token, err := c.fetchAfter(delay, wasRejected)
	c.mu.Lock()
	defer c.mu.Unlock()
	isFirstFailure := err != nil && c.failure == nil && c.ctx.Err() == nil
	if isFirstFailure && c.token.isValid() {
		c.warn(err)
	}
	if err == nil {
		c.token = token
	}
	// A metadata service returns the same token until shortly before its end, so the pause halves until there is a new one.
	pause := time.Until(c.token.ExpiresAt) / 2
	if err != nil {
		pause = min(pause, retryPause)
	}
	c.failure = err
	c.isRejected = false
	c.renewAt = time.Now().Add(max(pause, minPause))
	close(c.renewing)
	c.renewing = nil
}

func (c *Cache) fetchAfter(delay time.Duration, wasRejected bool) (Token, error) {
	if delay > 0 {
		if err := sleep.For(c.ctx, delay); err != nil {
			return Token{}, err
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, fetchTimeout)
	defer cancel()
	token, err := c.fetch(ctx, wasRejected)
	if token.ExpiresAt.IsZero() {
		token.ExpiresAt = time.Now().Add(defaultLifetime)
	}
	if err == nil && !token.isValid() {
		err = errExpired
	}
	return token, err
}

func (c *Cache) warn(err error) {
	if c.logger != nil {
		c.logger.Warn("object store: cannot renew the access token, so the current token is used until it expires", "error", err)
	}
}
