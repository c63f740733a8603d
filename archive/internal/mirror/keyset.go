package mirror

import (
	"hash/maphash"
	"sync"
)

// keySet holds the keys of millions of objects as hashes. Each set has a seed of its own, so a collision, which one set of ten
// million keys in 100,000 has, is not repeated: the next sweep copies or deletes what this one has passed over.
type keySet struct {
	seed   maphash.Seed
	mu     sync.Mutex
	hashes map[uint64]struct{}
}

func newKeySet() *keySet { return &keySet{seed: maphash.MakeSeed(), hashes: map[uint64]struct{}{}} }

// add reports whether the key is new.
func (s *keySet) add(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.hashes)
	s.hashes[maphash.String(s.seed, key)] = struct{}{}
	return len(s.hashes) > before
}

func (s *keySet) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, has := s.hashes[maphash.String(s.seed, key)]
	return has
}
