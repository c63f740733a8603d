package access

import (
	"crypto/rand"
	"sync"
	"time"
)

const (
	sessionLasts = 12 * time.Hour
	// maxSessions is for one user, so that nobody ends those of others.
	maxSessions = 32
)

// sessions are the logins of browsers. They are kept in memory, since the page must work without a leader.
type sessions struct {
	mu     sync.Mutex
	byHash map[string]session
}

type session struct {
	id   Identity
	ends time.Time
}

// OpenSession returns a token that stands for an identity at this node, for as long as that holds and 12 hours at most.
func (g *Guard) OpenSession(id *Identity) (secret string, ends time.Time) {
	s, now := &g.sessions, time.Now()
	secret, ends = rand.Text(), now.Add(sessionLasts)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.makeRoom(id.Name, now)
	s.byHash[hashOf(secret)] = session{*id, ends}
	return secret, ends
}

// makeRoom drops the sessions that have ended, and the oldest of a user who has too many.
func (s *sessions) makeRoom(name string, now time.Time) {
	oldest, count := "", 0
	for hash, other := range s.byHash {
		switch {
		case !now.Before(other.ends):
			delete(s.byHash, hash)
		case other.id.Name == name:
			if count++; count == 1 || other.ends.Before(s.byHash[oldest].ends) {
				oldest = hash
			}
		}
	}
	if count >= maxSessions {
		delete(s.byHash, oldest)
	}
}

// CloseSession ends a session, if there is one with that token.
func (g *Guard) CloseSession(secret string) {
	g.sessions.mu.Lock()
	defer g.sessions.mu.Unlock()
	delete(g.sessions.byHash, hashOf(secret))
}

func (s *sessions) find(hash string, now time.Time) (Identity, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok := s.byHash[hash]
	return found.id, ok && now.Before(found.ends)
}
