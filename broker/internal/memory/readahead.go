package memory

import (
	"io"
	"sync"
)

const (
	readAheadChunk = 64 << 10
	// maxReadAheadChunks are 32 MiB, which is several requests of a producer that writes many partitions.
	maxReadAheadChunks = 512
)

// ReadAhead passes a connection through. Between Start and Stop it also reads the connection in the background, into memory that
// the pool can spare, so that the client's writes do not block. Read, Start, Stop and Release are for one goroutine.
type ReadAhead struct {
	source io.Reader
	pool   *Pool

	// mu guards the fields below. It is taken before the pool's lock, and is not held while the source is read.
	mu      sync.Mutex
	changed *sync.Cond
	chunks  []chunk
	err     error // that the background read has met, and Read has not returned yet
	wanted  bool
	reading bool // the background read is running, and nobody else may read the source
	closed  bool
}

type chunk struct {
	unread []byte
	lease  *Lease
}

// NewReadAhead returns one that only passes source through.
func (p *Pool) NewReadAhead(source io.Reader) *ReadAhead {
	r := &ReadAhead{source: source, pool: p}
	r.changed = sync.NewCond(&r.mu)
	return r
}

// Start begins to read in the background.
func (r *ReadAhead) Start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = true
	if !r.reading && r.err == nil {
		r.reading = true
		go r.fill()
	}
}

// Stop ends the background read after its current call of the source.
func (r *ReadAhead) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = false
}

func (r *ReadAhead) fill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.wanted && r.err == nil && len(r.chunks) < maxReadAheadChunks {
		lease := r.pool.Lease(new(Allowance), true)
		if !lease.GrowIfIdle(readAheadChunk) {
			break
		}
		r.mu.Unlock()
		buffer := make([]byte, readAheadChunk)
		n, err := r.source.Read(buffer)
		r.mu.Lock()
		r.err = err
		if n > 0 && !r.closed {
			r.chunks = append(r.chunks, chunk{buffer[:n], lease})
		} else {
			lease.Release()
		}
		r.changed.Broadcast()
	}
	r.reading = false
	r.changed.Broadcast()
}

// Read implements io.Reader.
func (r *ReadAhead) Read(p []byte) (int, error) {
	if n, done, err := r.readBuffered(p); done {
		return n, err
	}
	return r.source.Read(p)
}

func (r *ReadAhead) readBuffered(p []byte) (n int, done bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.reading && len(r.chunks) == 0 {
		r.changed.Wait()
	}
	if len(r.chunks) == 0 {
		err = r.err
		r.err = nil
		return 0, err != nil, err
	}
	first := &r.chunks[0]
	n = copy(p, first.unread)
	first.unread = first.unread[n:]
	if len(first.unread) == 0 {
		first.lease.Release()
		*first = chunk{}
		r.chunks = r.chunks[1:]
	}
	return n, true, nil
}

// Release gives back the memory of what was not read. A background read ends when the caller closes the source.
func (r *ReadAhead) Release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = false
	r.closed = true
	for _, c := range r.chunks {
		c.lease.Release()
	}
	r.chunks = nil
}
