package read

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// notifier tells sessions which of their partitions have changed. The cost of a change depends only on its subscribers.
type notifier struct {
	// mu guards subscribers, lastLeft and the inboxes of all sessions. It is taken before the lock of tails.
	mu          sync.Mutex
	subscribers map[ops.LogRef][]*partition
	tails       *tails        // is told which logs have subscribers; nil in a node
	lastLeft    time.Time     // when the last subscriber left
	wanted      chan struct{} // signalled by the first subscriber
}

// subscription is the part of a partition that needs the notifier's mu.
type subscription struct {
	subscribed bool // also read without mu, by the session that alone writes it
	slot       int  // among the subscribers of its log
	woken      bool // it is in its inbox
	inbox      *inbox
}

// inbox collects the changed partitions of one session.
type inbox struct {
	woken []*partition // needs the notifier's mu
	wake  chan struct{}
}

func newNotifier() *notifier {
	return &notifier{subscribers: map[ops.LogRef][]*partition{}, wanted: make(chan struct{}, 1)}
}

// watch forwards changes until ctx ends. It pauses without subscribers, because commits are cheaper on a node that nobody
// watches. Each watch begins with a reset, so no change is missed.
func (n *notifier) watch(ctx context.Context, watchLogs func(context.Context) iter.Seq[api.LogChanges]) {
	for err := error(nil); err == nil; err = wake.Wait(ctx, n.wanted) {
		for changes := range watchLogs(ctx) {
			n.notify(changes)
			if n.isIdle() {
				break
			}
		}
	}
}

func (n *notifier) isIdle() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.subscribers) == 0 && time.Since(n.lastLeft) >= watchIdleTimeout
}

// watchIdleTimeout outlasts the pauses of a consumer without a fetch session, which leaves with each response.
const watchIdleTimeout = 2 * time.Second

func (n *notifier) notify(changes api.LogChanges) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if changes.Reset {
		for _, subscribers := range n.subscribers {
			deliver(subscribers)
		}
	}
	for _, log := range changes.Logs {
		deliver(n.subscribers[log])
	}
}

func deliver(subscribers []*partition) {
	for _, p := range subscribers {
		if !p.woken {
			p.inbox.woken = append(p.inbox.woken, p)
			p.woken = true
			wake.One(p.inbox.wake)
		}
	}
}

// subscribe subscribes p to a log. It must precede the lookup of that log, or a commit between the two is missed.
func (n *notifier) subscribe(p *partition, log ops.LogRef) {
	if p.subscribed && p.log == log {
		return
	}
	n.unsubscribe(p)
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.subscribers) == 0 {
		wake.One(n.wanted)
	}
	p.log = log
	p.subscribed = true
	p.slot = len(n.subscribers[log])
	n.subscribers[log] = append(n.subscribers[log], p)
	if n.tails != nil && p.slot == 0 {
		n.tails.setHasConsumers(log, true)
	}
}

func (n *notifier) unsubscribe(p *partition) {
	if !p.subscribed {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.subscribers[p.log]
	last := len(all) - 1
	all[p.slot] = all[last]
	all[last].slot = p.slot
	all[last] = nil
	p.subscribed = false
	n.subscribers[p.log] = all[:last]
	if last == 0 {
		delete(n.subscribers, p.log)
		n.lastLeft = time.Now()
		if n.tails != nil {
			n.tails.setHasConsumers(p.log, false)
		}
	}
}

// take empties an inbox. A change from now on is delivered again.
func (n *notifier) take(in *inbox) []*partition {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-in.wake:
	default:
	}
	woken := in.woken
	for _, p := range woken {
		p.woken = false
	}
	in.woken = nil
	return woken
}
