package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
)

// A SASL session ends when its token expires, or after Config.MaxReauth. The client is told the lifetime, and authenticates
// again on the same connection (KIP-368).

// saslSession is for the connection's reader alone.
type saslSession struct {
	mechanism string
	longest   time.Duration // 0: only a token limits it
	ends      time.Time     // zero: never, and there is no re-authentication
}

// begin starts a session for a user who has logged in, and takes the expiry out of the identity. The session is checked
// only when a request arrives: one in flight, here or at a coordinator, must not fail with an authorization error.
func (s *saslSession) begin(user *access.Identity) {
	now := time.Now()
	lifetime := s.longest
	if user.ExpiresAt != 0 {
		left := max(time.UnixMilli(user.ExpiresAt).Sub(now), time.Millisecond)
		if lifetime == 0 || left < lifetime {
			lifetime = left
		}
		user.ExpiresAt = 0
	}
	if lifetime > 0 {
		s.ends = now.Add(lifetime)
	}
}

// lifetimeMillis is what the client is told; 0 is unlimited.
func (s *saslSession) lifetimeMillis() int64 {
	if s.ends.IsZero() {
		return 0
	}
	return max(time.Until(s.ends).Milliseconds(), 1)
}

// admits reports whether a request may be served. An idle client may authenticate again after the end, as in Kafka.
func (s *saslSession) admits(key kmsg.Key) bool {
	return s.ends.IsZero() || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate || time.Now().Before(s.ends)
}

// mayRenew reports whether a handshake may begin a re-authentication. Version 0 has no way to learn the lifetime.
func (s *saslSession) mayRenew(r *kmsg.SASLHandshakeRequest) bool {
	return !s.ends.IsZero() && r.Version > 0 && r.Mechanism == s.mechanism
}
