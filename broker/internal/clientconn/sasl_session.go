package clientconn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
)

// saslSession is the time for which a SASL login is valid. It ends when its token expires, or after Auth.MaxReauth. The client is
// told the lifetime, and authenticates again on the same connection (KIP-368). Only the reader uses it.
type saslSession struct {
	mechanism   string
	maxLifetime time.Duration // 0 if only a token limits the session
	ends        time.Time     // zero if the session never ends, and then there is no re-authentication
}

// begin starts a session for a user who has logged in, and moves the expiry from the identity to the session. The session is
// checked only when a request arrives: one in progress, here or at a coordinator, must not fail with an authorization error.
func (s *saslSession) begin(user *access.Identity) {
	now := time.Now()
	lifetime := s.maxLifetime
	if user.ExpiresAt != 0 {
		remaining := max(time.UnixMilli(user.ExpiresAt).Sub(now), time.Millisecond)
		if lifetime == 0 || remaining < lifetime {
			lifetime = remaining
		}
		user.ExpiresAt = 0
	}
	if lifetime > 0 {
		s.ends = now.Add(lifetime)
	}
}

// lifetimeMillis returns the remaining lifetime for the SaslAuthenticate response, in which 0 means unlimited.
func (s *saslSession) lifetimeMillis() int64 {
	if s.ends.IsZero() {
		return 0
	}
	return max(time.Until(s.ends).Milliseconds(), 1)
}

// admits reports whether a request may be served. As in Kafka, an idle client may authenticate again after the session has ended.
func (s *saslSession) admits(key kmsg.Key) bool {
	return s.ends.IsZero() || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate || time.Now().Before(s.ends)
}

// mayRenew reports whether a handshake may begin a re-authentication. A client of version 0 has no way to learn the lifetime.
func (s *saslSession) mayRenew(r *kmsg.SASLHandshakeRequest) bool {
	return !s.ends.IsZero() && r.Version > 0 && r.Mechanism == s.mechanism
}
