package broker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// maxReadDelay is how long a read waits for the one before it. A request belongs to the transaction that its read finds, so a read
// that hangs must not put off those of later requests.
const maxReadDelay = 100 * time.Millisecond

// leaderReads lets the requests of a transactional ID share linearizable reads: those that arrive during one share the next.
type leaderReads struct {
	// mu guards next. No other lock is taken while it is held.
	mu sync.Mutex
	// next has a key for each ID whose reads are being sent. The value is the read that has not begun yet, or nil.
	next map[string]*leaderRead
}

// leaderRead is one linearizable read of a transactional ID. current and err are set before done is closed.
type leaderRead struct {
	partitions map[ops.LogRef]struct{} // of all requests that share it
	done       chan struct{}
	current    *currentTransaction
	err        error
}

func (r *leaderRead) wait(ctx context.Context) (*currentTransaction, error) {
	if err := wake.Wait(ctx, r.done); err != nil {
		return nil, err
	}
	return r.current, r.err
}

// connectionReads are the reads that may still number a connection's batches. Only its reader uses them.
type connectionReads []*leaderRead

func (c *connectionReads) add(read *leaderRead) {
	*c = append(slices.DeleteFunc(*c, func(earlier *leaderRead) bool { return earlier == read || earlier.isDone() }), read)
}

// await returns once no change of a transaction can reach the reads any more. It fails only if ctx ends.
func (c *connectionReads) await(ctx context.Context) error {
	for _, read := range *c {
		if err := wake.Wait(ctx, read.done); err != nil {
			return err
		}
	}
	*c = nil
	return nil
}

func (r *leaderRead) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// join returns the read of an ID that has not begun yet, and whether the caller must start sending that ID's reads.
func (l *leaderReads) join(id string, partitions []ops.LogRef) (read *leaderRead, isFirst bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Invariant: a request never joins the read in flight. The leader may have served that one before the producer opened the
	// request's transaction, and the request would be rejected for good.
	read, sending := l.next[id]
	if read == nil {
		read = &leaderRead{partitions: map[ops.LogRef]struct{}{}, done: make(chan struct{})}
		if l.next == nil {
			l.next = map[string]*leaderRead{}
		}
		l.next[id] = read
	}
	for _, p := range partitions {
		read.partitions[p] = struct{}{}
	}
	return read, !sending
}

// take removes the read that waits. After it has returned nil, the next join is the first again.
func (l *leaderReads) take(id string) *leaderRead {
	l.mu.Lock()
	defer l.mu.Unlock()
	read := l.next[id]
	if read == nil {
		delete(l.next, id)
	} else {
		l.next[id] = nil
	}
	return read
}

// send executes the reads of an ID, and returns when the last one has ended.
func (l *leaderReads) send(id string, execute func([]ops.LogRef) (*currentTransaction, error)) {
	var inFlight sync.WaitGroup
	defer inFlight.Wait()
	for read := l.take(id); read != nil; read = l.take(id) {
		inFlight.Go(func() {
			read.current, read.err = execute(slices.Collect(maps.Keys(read.partitions)))
			close(read.done)
		})
		select {
		case <-read.done:
		case <-time.After(maxReadDelay):
		}
	}
}

// startLeaderRead returns a linearizable read that begins after this call. It does not wait.
func (b *Broker) startLeaderRead(id string, partitions []ops.LogRef) *leaderRead {
	read, isFirst := b.leaderReads.join(id, partitions)
	if isFirst {
		execute := func(all []ops.LogRef) (*currentTransaction, error) { return b.readTransaction(b.ctx, id, all) }
		b.running.Go(func() { b.leaderReads.send(id, execute) })
	}
	return read
}

const (
	// maxLocalReads bounds the states that one request looks at. Most need one, and the first request of a transaction a few.
	maxLocalReads = 8
	// localReadTimeout bounds all of them together.
	localReadTimeout = time.Second
)

// watchLocalState reads the nearest node's state each time that it advances. It returns the first state that fits, or nil if there
// was none by the time that stop is closed.
func (b *Broker) watchLocalState(
	id string, partitions []ops.LogRef, fits func(*currentTransaction) bool, stop <-chan struct{},
) *currentTransaction {
	// stop does not cancel a read, because that would cost a broker without a disk its connection to the node.
	ctx, cancel := context.WithTimeout(b.ctx, localReadTimeout)
	defer cancel()
	var minIndex uint64
	for range maxLocalReads {
		var seen api.Info
		current, err := b.describeTransaction(id, partitions, func(r *describeRequest) (*describeResponse, error) {
			return b.plane.DescribeTransactions(ctx, r, api.Stale(), api.MinIndex(minIndex), api.Observe(&seen))
		})
		select {
		case <-stop:
			return nil
		default:
		}
		if err != nil {
			return nil // the leader's read decides
		}
		if fits(current) {
			return current
		}
		minIndex = seen.AppliedIndex + 1
	}
	return nil
}
