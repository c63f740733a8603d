package raftnode

import (
	"context"
	"sync"
)

// leaderTasks are the functions that run while this node leads.
type leaderTasks struct {
	mu   sync.Mutex
	all  []*leaderTask
	over context.Context // ends when the node is being closed
	end  context.CancelFunc
}

type leaderTask struct {
	fn    func(context.Context)
	begun *tenure    // the last it was begun for
	turn  sync.Mutex // held while fn runs
}

func newLeaderTasks(ctx context.Context) *leaderTasks {
	over, end := context.WithCancel(ctx)
	return &leaderTasks{over: over, end: end}
}

// WhileLeading calls fn each time this node has become the leader and its state holds
// all that was committed before; at once when it leads now. fn runs in a goroutine of
// its own and returns soon after its context ended, which is when leadership ends or
// the node is closed: Close waits for it. Until it has returned it is not called again.
// Two nodes may run theirs at the same time for a moment, since the one that has lost
// leadership hears of it last. On a node that is being closed nothing happens.
func (n *Node) WhileLeading(fn func(ctx context.Context)) { n.leadership.whileLeading(fn) }

func (l *leadership) whileLeading(fn func(ctx context.Context)) {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	d := &leaderTask{fn: fn}
	l.tasks.all = append(l.tasks.all, d)
	if t := l.leads.Load(); t != nil {
		l.startTask(d, t)
	}
}

// startTasks begins what is to be done in a leadership.
func (l *leadership) startTasks(t *tenure) {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	for _, d := range l.tasks.all {
		l.startTask(d, t)
	}
}

// startTask begins one, once in a leadership. The caller holds the lock, so that
// nothing is begun after stopTasks.
func (l *leadership) startTask(d *leaderTask, t *tenure) {
	if d.begun == t || l.tasks.over.Err() != nil {
		return
	}
	d.begun = t
	l.run(func() { l.tasks.runTask(d, t.ctx) })
}

func (s *leaderTasks) runTask(d *leaderTask, ctx context.Context) {
	d.turn.Lock()
	defer d.turn.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.over, cancel)()
	if ctx.Err() == nil {
		d.fn(ctx)
	}
}

// stopTasks lets all end, and none begin any more.
func (l *leadership) stopTasks() {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	l.tasks.end()
}
