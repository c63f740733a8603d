package peer

import (
	"sync"

	"github.com/hashicorp/raft"
)

// addressBook knows where nodes said that they are reached. Its zero value is empty.
type addressBook struct {
	mu   sync.Mutex
	said map[raft.ServerID]string
}

// addressLines bounds the book: directories come and go, members are few.
const addressLines = 1024

// heard notes what a node said of itself.
func (b *addressBook) heard(id raft.ServerID, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.said[id]; b.said == nil || (!known && len(b.said) >= addressLines) {
		b.said = map[raft.ServerID]string{}
	}
	b.said[id] = addr
}

func (b *addressBook) of(id raft.ServerID) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.said[id]
}
