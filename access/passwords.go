package access

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"hash/maphash"
	"net/netip"
	"runtime"
	"sync"

	"github.com/xdg-go/scram"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/store"
)

// passwords compares passwords with credentials. That takes a millisecond on purpose, and HTTP sends the password
// with each request. So one that was right is remembered, and guesses take turns on half of the processors.
type passwords struct {
	key []byte // of this process: what is remembered is of no use elsewhere

	mu    sync.RWMutex
	right map[string]bool

	seed       maphash.Seed
	perAddress [64]*semaphore.Weighted // by address: whoever guesses waits behind their own guesses
	hashing    *semaphore.Weighted
}

// maxRemembered is more than there can be users: it only clears away replaced passwords.
const maxRemembered = 20_000

func newPasswords() *passwords {
	p := &passwords{
		key: []byte(rand.Text()), right: map[string]bool{},
		seed: maphash.MakeSeed(), hashing: semaphore.NewWeighted(int64(max(1, runtime.GOMAXPROCS(0)/2))),
	}
	for i := range p.perAddress {
		p.perAddress[i] = semaphore.NewWeighted(1)
	}
	return p
}

func (p *passwords) match(ctx context.Context, from netip.Addr, c *store.Credential, password string) bool {
	pair := string(c.StoredKey) + string(mac(scram.SHA256, p.key, password))
	if p.remembers(pair) {
		return true
	}
	ofAddress := p.perAddress[maphash.Comparable(p.seed, from)%uint64(len(p.perAddress))]
	for _, turn := range []*semaphore.Weighted{ofAddress, p.hashing} {
		if turn.Acquire(ctx, 1) != nil {
			return false
		}
		defer turn.Release(1)
	}
	if p.remembers(pair) { // a client that opens many connections at once
		return true
	}
	keys, err := derive(c.Mechanism, password, c.Salt, c.Iterations)
	if err != nil || !hmac.Equal(keys.StoredKey, c.StoredKey) {
		return false
	}
	p.remember(pair)
	return true
}

func (p *passwords) remembers(pair string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.right[pair]
}

func (p *passwords) remember(pair string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.right) >= maxRemembered {
		clear(p.right)
	}
	p.right[pair] = true
}

// HasPassword reports whether password is the user's. It is not a login: a mismatch is neither delayed nor logged, so a
// client's input belongs in [Guard.Password].
func (g *Guard) HasPassword(ctx context.Context, name, password string) bool {
	u := g.rules().users[name]
	return u != nil && len(u.Credentials) > 0 && g.passwords.match(ctx, netip.Addr{}, &u.Credentials[len(u.Credentials)-1], password)
}
