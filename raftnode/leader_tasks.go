package raftnode

import (
	"context"
	"sync"
)

// leaderTasks holds the functions registered with WhileLeading.
type leaderTasks struct {
	// mu guards all and each task's startedFor, and orders the start of a task against cancel. It is never held while a
	// task runs, and no other lock is taken under it.
	mu     sync.Mutex
	all    []*leaderTask
	ctx    context.Context // cancelled when Close begins or the node fails
	cancel context.CancelFunc
}

// leaderTask is one function registered with WhileLeading.
type leaderTask struct {
	fn         func(context.Context)
	startedFor *leaderTerm // the last term for which fn was started
	// running has an element while fn runs, so that the call for a new term waits until the call for the previous one has
	// returned. It is no mutex, because simulated time stands still while a goroutine waits for one.
	running chan struct{}
}

func newLeaderTasks(ctx context.Context) *leaderTasks {
	over, end := context.WithCancel(ctx)
	return &leaderTasks{ctx: over, cancel: end}
}

// WhileLeading calls fn each time this node has become the leader and has applied all entries of earlier terms. If that
// is already the case, fn is started at once. On a node that is closing, it is never called.
//
// fn runs in its own goroutine. Its context is cancelled when leadership ends or the node is closed, and fn must then
// return promptly, because Close waits for it. Calls of fn on one node never overlap. Calls on two nodes can overlap
// briefly, because a deposed leader is the last to learn of it.
func (n *Node) WhileLeading(fn func(ctx context.Context)) { n.leadership.whileLeading(fn) }

// whileLeading implements Node.WhileLeading. It registers fn, and starts it if this node is the active leader.
func (l *leadership) whileLeading(fn func(ctx context.Context)) {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	task := &leaderTask{fn: fn, running: make(chan struct{}, 1)}
	l.tasks.all = append(l.tasks.all, task)
	if t := l.current.Load(); t != nil {
		l.startTask(task, t)
	}
}

// startTasks starts all registered tasks for the term t.
func (l *leadership) startTasks(t *leaderTerm) {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	for _, task := range l.tasks.all {
		l.startTask(task, t)
	}
}

// startTask starts a task for the term t, unless it was already started for t: whileLeading and startTasks can both see
// a new term. The caller must hold tasks.mu, so that no task starts after stopTasks.
func (l *leadership) startTask(task *leaderTask, t *leaderTerm) {
	if task.startedFor == t || l.tasks.ctx.Err() != nil {
		return
	}
	task.startedFor = t
	l.spawn(func() { l.tasks.runTask(task, t.ctx) })
}

// runTask waits for the task's previous call to return, and then calls it with a context that is cancelled when ctx is
// or when the node closes.
func (s *leaderTasks) runTask(task *leaderTask, ctx context.Context) {
	task.running <- struct{}{}
	defer func() { <-task.running }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	if ctx.Err() == nil {
		task.fn(ctx)
	}
}

// stopTasks cancels the running tasks and prevents new ones. It does not wait for them.
func (l *leadership) stopTasks() {
	l.tasks.mu.Lock()
	defer l.tasks.mu.Unlock()
	l.tasks.cancel()
}
