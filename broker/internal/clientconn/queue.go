package clientconn

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxProduceRequests is how many Produce requests of a connection may wait for their responses. librdkafka sends one partition in
	// each request, and up to 200 requests a second for each partition, so thousands arrive during one upload. A request that stays in
	// the socket misses the open object, and with acks=0 it is lost when the broker exits. The memory pool and the writer's
	// backpressure bound the bytes of these requests.
	maxProduceRequests = 16 << 10
	// maxPipelined is the same limit for all other requests together.
	maxPipelined = 64
)

// responseQueue passes the handled requests from the reader to the writer. It takes memory only for the requests that wait.
type responseQueue struct {
	mu      sync.Mutex
	changed *sync.Cond
	waiting []*pendingResponse
	// produces and others count the requests in waiting. The limits are separate, so that a Metadata request behind many Produce
	// requests does not stop the reader.
	produces, others int
	closed           bool
}

func newResponseQueue() *responseQueue {
	q := &responseQueue{}
	q.changed = sync.NewCond(&q.mu)
	return q
}

// countOf returns the counter and the limit for this kind of request.
func (q *responseQueue) countOf(pending *pendingResponse) (count *int, limit int) {
	if _, isProduce := pending.request.(*kmsg.ProduceRequest); isProduce {
		return &q.produces, maxProduceRequests
	}
	return &q.others, maxPipelined
}

// add blocks while the queue has too many requests of this kind.
func (q *responseQueue) add(pending *pendingResponse) {
	count, limit := q.countOf(pending)
	q.mu.Lock()
	defer q.mu.Unlock()
	for *count >= limit {
		q.changed.Wait()
	}
	*count++
	q.waiting = append(q.waiting, pending)
	q.changed.Broadcast()
}

// next blocks until there is a request. It returns nil once the queue is closed and empty.
func (q *responseQueue) next() *pendingResponse {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 {
		if q.closed {
			return nil
		}
		q.changed.Wait()
	}
	first := q.waiting[0]
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	count, _ := q.countOf(first)
	*count--
	q.changed.Broadcast()
	return first
}

func (q *responseQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}
