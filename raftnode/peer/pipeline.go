package peer

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline wraps raft's AppendPipeline to avoid a deadlock, and adds chunking and commit notices.
//
// raft stops consuming responses at the first unsuccessful one, while it may still be sending. With no consumer, the
// sender blocks forever: the follower receives nothing more, and raft cannot shut down. A follower with a full disk
// responds like that. So this wrapper keeps draining the responses.
//
// raft's consumer is only told to stop by a sender that returns normally. A sender that could not read the log does not
// (see raftlog.Store), so every pipeline also ends with an unsuccessful response.
type pipeline struct {
	raft.AppendPipeline
	responses chan raft.AppendFuture // capacity one, so that the final response needs no receiver
	ended     atomic.Bool            // a response was unsuccessful
	once      sync.Once
	closed    chan struct{}

	unread    atomic.Bool // the follower has no readers: see SetUnread
	committed chan Leader // capacity one; a commit notice is pending
	// sendLock serializes raft's messages and the commit notices, and guards sent. It is a channel of capacity one
	// because it is held during network writes, and simulated time does not advance while a goroutine waits for a mutex.
	sendLock chan struct{}
	sent     raft.AppendEntriesRequest // template for the next commit notice: see send
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := newPipeline(inner)
	t.pipelines.Store(p, id)
	go func() {
		defer t.pipelines.Delete(p)
		p.runNotices()
	}()
	return p, nil
}

// newPipeline wraps inner, and starts the goroutine that relays its responses until Close.
func newPipeline(inner raft.AppendPipeline) *pipeline {
	p := &pipeline{
		AppendPipeline: inner, responses: make(chan raft.AppendFuture, 1), closed: make(chan struct{}),
		committed: make(chan Leader, 1), sendLock: make(chan struct{}, 1),
	}
	go p.relayResponses()
	return p
}

// relayResponses passes responses to raft, up to and including the first unsuccessful one, and discards the rest. It
// runs until the pipeline is closed.
func (p *pipeline) relayResponses() {
	defer p.sendFinalResponse()
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if p.ended.Load() {
				continue
			}
			// Error modifies the future, so it must be called before the future is shared with raft.
			p.ended.Store(f.Error() != nil || !f.Response().Success || f.Response().Term > f.Request().Term)
			select {
			case p.responses <- f:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// sendFinalResponse replaces any unconsumed response with an unsuccessful one, which makes raft's consumer stop.
func (p *pipeline) sendFinalResponse() {
	select {
	case <-p.responses:
	default:
	}
	p.responses <- endOfPipeline{}
}

// endOfPipeline is a synthetic, unsuccessful response.
type endOfPipeline struct{ raft.AppendFuture }

// Start implements raft.AppendFuture.
func (endOfPipeline) Start() time.Time { return time.Now() }

// Request implements raft.AppendFuture.
func (endOfPipeline) Request() *raft.AppendEntriesRequest { return &raft.AppendEntriesRequest{} }

// Response implements raft.AppendFuture.
func (endOfPipeline) Response() *raft.AppendEntriesResponse { return &raft.AppendEntriesResponse{} }

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close closes the pipeline. It is idempotent.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
