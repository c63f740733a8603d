package walk

import (
	"hash/maphash"
	"sync"

	"github.com/cpnode/cpnode/objectstore"
)

// Listing is a compact set of objects with their sizes. Only a hash of each key is stored, so that millions fit. With ten million keys, one
// listing in 100,000 has a hash collision. Each Listing has a different seed, so a collision does not recur. A Listing is safe for
// concurrent use.
type Listing struct {
	seed maphash.Seed
	mu   sync.Mutex
	// sizes maps the hash of a key to the object's size, shifted left by flagBits and combined with the flags.
	sizes map[uint64]int64
}

const (
	flagIsArchived = 1 << iota
	flagMayBeArchived
	flagBits = iota
)

// NewListing returns an empty listing.
func NewListing() *Listing { return &Listing{seed: maphash.MakeSeed(), sizes: map[uint64]int64{}} }

// Add records an object, and reports whether the key is new. The size and the storage class flags are packed into a single integer.
func (l *Listing) Add(o objectstore.Object) bool {
	packed := o.Size << flagBits
	if o.IsArchived {
		packed |= flagIsArchived
	}
	if o.MayBeArchived {
		packed |= flagMayBeArchived
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.sizes)
	l.sizes[maphash.String(l.seed, o.Key)] = packed
	return len(l.sizes) > before
}

// Find returns the listed object with the given key. The modification time is not set.
func (l *Listing) Find(key string) (_ objectstore.Object, isListed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	packed, isListed := l.sizes[maphash.String(l.seed, key)]
	return objectstore.Object{
		Key: key, Size: packed >> flagBits, IsArchived: packed&flagIsArchived != 0, MayBeArchived: packed&flagMayBeArchived != 0,
	}, isListed
}

// Has reports whether the listing contains the needed object with the expected size.
func (l *Listing) Has(n Need) bool {
	o, isListed := l.Find(n.Key)
	return isListed && n.HasSize(o.Size)
}

// HasSize reports whether size is the expected size. Any size matches if the expected size is unknown.
func (n Need) HasSize(size int64) bool { return n.Size == 0 || n.Size == size }
