package peer

import (
	"sync"

	"github.com/hashicorp/raft"
)

// addressBook remembers the address that each node advertised in its last handshake. The zero value is ready to use.
type addressBook struct {
	// mu guards addrs. No other lock is taken under it.
	mu    sync.Mutex
	addrs map[raft.ServerID]string
}

// maxAddresses bounds the address book. Each replaced data directory leaves an entry behind, but a cluster has few
// members, so a full book is simply cleared.
const maxAddresses = 1024

// record stores the address that a node advertised.
func (b *addressBook) record(id raft.ServerID, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.addrs[id]; b.addrs == nil || (!known && len(b.addrs) >= maxAddresses) {
		b.addrs = map[raft.ServerID]string{}
	}
	b.addrs[id] = addr
}

// lookup returns the address that a node last advertised, or "".
func (b *addressBook) lookup(id raft.ServerID) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addrs[id]
}
