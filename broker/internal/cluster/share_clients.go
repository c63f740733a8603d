package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/ops"
)

// ShareClientsPlane is what ShareClients needs of the control plane.
type ShareClientsPlane interface {
	ListShareClients(context.Context, *ops.ListShareClientsRequest, ...api.Option) (*ops.ListShareClientsResponse, error)
	// ShareClientsVersion is that of ListShareClients, without a call to a node.
	ShareClientsVersion() int64
}

// ShareClients caches the client ids that members of share groups have. It reads them again only when they have changed and
// somebody asks, so other clients cost no call to the control plane.
type ShareClients struct {
	plane ShareClientsPlane
	known atomic.Pointer[clientSet]

	// mu guards failedAt. It is held while the IDs are read, so that concurrent callers share one read. Reading known needs no lock.
	mu       longlock.Mutex
	failedAt time.Time
}

type clientSet struct {
	version int64
	ids     map[string]bool
}

// shareClientsTimeout bounds a read, and is the pause after one that failed.
const shareClientsTimeout = time.Second

// NewShareClients returns an empty cache.
func NewShareClients(plane ShareClientsPlane) *ShareClients {
	s := &ShareClients{plane: plane}
	s.known.Store(&clientSet{})
	return s
}

// Has reports whether a member has this client id. While the control plane does not respond, it goes by what it read last:
// a member that is sent to the wrong broker asks again.
func (s *ShareClients) Has(ctx context.Context, clientID string) bool {
	if s.known.Load().version != s.plane.ShareClientsVersion() {
		s.refresh(ctx)
	}
	return s.known.Load().ids[ops.ShareClientID(clientID)]
}

func (s *ShareClients) refresh(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := &clientSet{s.plane.ShareClientsVersion(), map[string]bool{}}
	if s.known.Load().version == set.version || time.Since(s.failedAt) < shareClientsTimeout {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shareClientsTimeout) // others wait for it too
	defer cancel()
	for request := new(ops.ListShareClientsRequest); ; {
		page, err := s.plane.ListShareClients(ctx, request, api.Stale())
		if err != nil {
			s.failedAt = time.Now()
			return
		}
		for _, id := range page.ClientIDs {
			set.ids[id] = true
		}
		set.version = min(set.version, page.Version)
		request.From = page.Next
		if page.Next == "" {
			s.known.Store(set)
			return
		}
	}
}
