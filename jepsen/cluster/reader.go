package cluster

import (
	"bytes"
	"errors"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cpnode/cpnode/server/localcluster"
)

// reader takes what a node says to its log file.
type reader struct {
	mu   sync.Mutex // held while the reader stands still
	pipe *os.File   // into which the node speaks
	done chan struct{}
}

// ReadLogs puts a reader between every node, none of which has run yet, and its log file.
func ReadLogs(c *localcluster.Cluster) {
	c.PipeLog = func(log *os.File) (localcluster.LogPipe, error) {
		from, into, err := os.Pipe()
		if err != nil {
			return nil, errors.Join(err, log.Close())
		}
		r := &reader{pipe: into, done: make(chan struct{})}
		go r.run(from, log)
		return r, nil
	}
}

func (r *reader) Writer() *os.File { return r.pipe }

func (r *reader) Wait() { <-r.done }

// filler is what else is in a full pipe. Nodes never say it.
var filler = []byte{0}

// run reads until the node has ended.
func (r *reader) run(from, log *os.File) {
	defer close(r.done)
	defer log.Close()  //nolint:errcheck // who reads the log sees what it lacks
	defer from.Close() //nolint:errcheck // it was only read
	said := make([]byte, 4<<10)
	for {
		n, err := from.Read(said)
		if err != nil {
			return
		}
		r.mu.Lock()
		_, _ = log.Write(bytes.ReplaceAll(said[:n], filler, nil))
		r.mu.Unlock()
	}
}

// Unread has nobody read what a node says, and its pipe full, until goOn is called. It is for nodes
// of a cluster that ReadLogs was called for.
func Unread(n *localcluster.Node) (goOn func()) {
	var over atomic.Bool
	r, filled := n.LogPipe.(*reader), make(chan struct{})
	r.mu.Lock()
	go func() {
		defer close(filled)
		for !over.Load() {
			if _, err := r.pipe.Write(bytes.Repeat(filler, 1<<10)); err != nil {
				return // the node has ended
			}
		}
	}()
	return func() {
		over.Store(true)
		r.mu.Unlock()
		<-filled
	}
}
