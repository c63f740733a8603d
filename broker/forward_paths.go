package broker

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

// A link whose packets are dropped looks like a JoinGroup that waits. So a broker whose response is late is dialed anew, once for
// all links. While that fails, requests for it fail at once, and their clients go back to the load balancer.

const (
	// pathCheckInterval is the least time between two checks of a path.
	pathCheckInterval = time.Second
	// pathFailureTTL is longer than a check takes, so that a path that stays broken is never waited for again.
	pathFailureTTL = 10 * time.Second
)

// peerPaths has the latest attempt to reach each other broker. The zero value is empty.
type peerPaths struct {
	mu   sync.Mutex
	byID map[int32]*peerPath
}

type peerPath struct {
	to        cluster.Broker
	addr      string
	checking  bool
	checkedAt time.Time
	err       error
}

// of needs mu.
func (p *peerPaths) of(to *cluster.Broker, addr string) *peerPath {
	if path := p.byID[to.ID]; path != nil && path.to.Epoch == to.Epoch {
		return path
	}
	if p.byID == nil {
		p.byID = map[int32]*peerPath{}
	}
	maps.DeleteFunc(p.byID, func(_ int32, old *peerPath) bool { return !old.checking && time.Since(old.checkedAt) > pathFailureTTL })
	p.byID[to.ID] = &peerPath{to: *to, addr: addr}
	return p.byID[to.ID]
}

// note records the result of a dial.
func (p *peerPaths) note(to *cluster.Broker, addr string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	path := p.of(to, addr)
	path.checkedAt = time.Now()
	path.err = err
}

// pathFailure returns the recent error of the path to a broker. It checks the path in the background if that has failed, or if
// the caller has doubts.
func (b *Broker) pathFailure(to *cluster.Broker, addr string, doubts bool) error {
	b.paths.mu.Lock()
	defer b.paths.mu.Unlock()
	path := b.paths.of(to, addr)
	if doubts || path.err != nil {
		b.checkPath(path)
	}
	if time.Since(path.checkedAt) > pathFailureTTL {
		return nil
	}
	return path.err
}

// checkPath needs paths.mu.
func (b *Broker) checkPath(path *peerPath) {
	if path.checking || time.Since(path.checkedAt) < pathCheckInterval {
		return
	}
	path.checking = true
	go func() {
		err := b.tryPath(b.ctx, &path.to, path.addr)
		b.paths.mu.Lock()
		defer b.paths.mu.Unlock()
		path.checking = false
		path.checkedAt = time.Now()
		path.err = err
	}()
}

// unreachableBehindBalancer dials the brokers that share an address with this one, and returns the IDs of those that fail.
// Their groups would be served only on the connections that happen to lead to them.
func (b *Broker) unreachableBehindBalancer(ctx context.Context) map[int32]bool {
	unreachable := map[int32]bool{}
	for _, to := range b.brokers.SharingAnAddress() {
		if to.PeerAddr == "" {
			continue
		}
		err := b.tryPath(ctx, &to, to.PeerAddr)
		b.paths.note(&to, to.PeerAddr, err)
		unreachable[to.ID] = err != nil
	}
	return unreachable
}

func (b *Broker) tryPath(ctx context.Context, to *cluster.Broker, addr string) error {
	conn, err := b.peerKey.Dial(ctx, addr, to.PeerKey, &forwardedClient{})
	if err == nil {
		conn.Close()
	}
	return err
}

// UnreachablePeer describes a broker in service to which this one cannot forward the requests of groups; nil if there is none.
// Each call lets such a path be checked again, so call it regularly.
func (b *Broker) UnreachablePeer() error {
	b.paths.mu.Lock()
	defer b.paths.mu.Unlock()
	var first *peerPath
	for id, path := range b.paths.byID {
		if path.err == nil || !b.brokers.Alive(id, path.to.Epoch) {
			continue
		}
		b.checkPath(path)
		if first == nil || id < first.to.ID {
			first = path
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("it cannot reach broker %d at %s: %w", first.to.ID, first.addr, first.err)
}
