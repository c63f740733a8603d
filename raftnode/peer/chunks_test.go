package peer

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// A message of 512 entries had five seconds for all of it. Over a link that was too slow for
// that it was sent again and again, and the follower stood still.
func TestEntriesGetThroughASlowLink(t *testing.T) {
	t.Parallel()
	const entries, size = 512, 92 << 10 // 47 MB
	for _, bytesPerSecond := range []int{6_000_000, 2 * minBytesPerPatience / int(Patience/time.Second)} {
		t.Run(fmt.Sprint(bytesPerSecond), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader, follower := overLink(t, bytesPerSecond)
				began := time.Now()
				for sent := 0; sent < entries; {
					m := requestOf(sent, entries, size)
					var said raft.AppendEntriesResponse
					require.NoError(t, leader.AppendEntries("b", "", m, &said))
					require.True(t, said.Success)
					sent += len(m.Entries)
				}
				require.Equal(t, entries, follower.count())
				ideal := time.Duration(entries*size/bytesPerSecond) * time.Second
				require.Less(t, time.Since(began), ideal+ideal/4+time.Second)
				t.Logf("%d MB in %s", entries*size/1_000_000, time.Since(began))
			})
			synctest.Test(t, func(t *testing.T) {
				leader, follower := overLink(t, bytesPerSecond)
				p, err := leader.AppendEntriesPipeline("b", "")
				require.NoError(t, err)
				defer p.Close()
				go func() {
					for sent := 0; sent < entries; {
						m := requestOf(sent, entries, size)
						if _, err := p.AppendEntries(m, nil); err != nil {
							return
						}
						sent += len(m.Entries)
					}
				}()
				for answered := 0; answered < entries; {
					f := <-p.Consumer()
					require.NoError(t, f.Error(), "after %d", answered)
					require.True(t, f.Response().Success, "after %d", answered)
					answered += len(f.Request().Entries)
				}
				require.Equal(t, entries, follower.count())
			})
		})
	}
}

// One entry may be larger than a portion, and take longer than any wait for a sign of life.
func TestLargeEntryGetsThroughASlowLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, follower := overLink(t, 500_000)
		var said raft.AppendEntriesResponse
		m := requestOf(0, 2, 8<<20)
		require.NoError(t, leader.AppendEntries("b", "", m, &said))
		require.Len(t, m.Entries, 1)
		require.Equal(t, 1, follower.count())
	})
}

// A follower that has frozen is not waited for as one behind a slow link is.
func TestFrozenFollowerIsNoticed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, follower := overLink(t, 100_000_000)
		follower.frozen.Store(true)
		began := time.Now()
		var said raft.AppendEntriesResponse
		require.Error(t, leader.AppendEntries("b", "", requestOf(0, 10, 1000), &said))
		require.Less(t, time.Since(began), Patience+time.Second)
		began = time.Now()
		require.Error(t, leader.AppendEntries("b", "", requestOf(0, 512, 92<<10), &said))
		require.Less(t, time.Since(began), 4*Patience)
	})
}

// What a follower has taken counts, also where it refuses the next portion.
func TestPortionsUpToTheFirstThatIsNotTaken(t *testing.T) {
	t.Parallel()
	const size = chunkBytes / 4
	for taken := range 4 {
		m, calls := requestOf(0, 16, size), 0
		var ends []uint64
		err := sendInChunks(m, func(part *raft.AppendEntriesRequest) (bool, error) {
			require.EqualValues(t, 4*calls, part.PrevLogEntry)
			require.Equal(t, calls > 0, part.PrevLogTerm == 7)
			require.Len(t, part.Entries, 4)
			ends = append(ends, part.Entries[3].Index)
			calls++
			if calls <= taken {
				return true, nil
			}
			return false, io.ErrUnexpectedEOF
		})
		require.Equal(t, taken+1, calls)
		if taken == 0 {
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			continue
		}
		require.NoError(t, err)
		require.Len(t, m.Entries, 4*taken)
		require.Equal(t, ends[taken-1], m.Entries[len(m.Entries)-1].Index)
	}
	none := &raft.AppendEntriesRequest{}
	require.NoError(t, sendInChunks(none, func(*raft.AppendEntriesRequest) (bool, error) { return true, nil }))
}

// requestOf is what raft sends behind the first entries.
func requestOf(sent, all, size int) *raft.AppendEntriesRequest {
	m := &raft.AppendEntriesRequest{Term: 7, PrevLogEntry: uint64(sent), LeaderCommitIndex: 1}
	if sent > 0 {
		m.PrevLogTerm = 7
	}
	for i := sent; i < all; i++ {
		m.Entries = append(m.Entries, &raft.Log{Index: uint64(i + 1), Term: 7, Data: make([]byte, size)})
	}
	return m
}

// taker is a follower that takes all that comes in order.
type taker struct {
	frozen atomic.Bool
	mu     sync.Mutex
	last   uint64
}

func (f *taker) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int(f.last)
}

func (f *taker) take(rpc raft.RPC) {
	if f.frozen.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	m := rpc.Command.(*raft.AppendEntriesRequest)
	ok := m.PrevLogEntry == f.last
	if ok {
		f.last += uint64(len(m.Entries))
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: m.Term, LastLog: f.last, Success: ok}, nil)
}

// overLink is a leader's transport, and the follower that it reaches over a link.
func overLink(t *testing.T, bytesPerSecond int) (*Transport, *taker) {
	t.Cleanup(func() { time.Sleep(time.Second) }) // for what ends with the transports
	still := func(uint64) bool { return false }
	open := func(dial DialFunc) *Transport {
		tr := NewTransport("127.0.0.1:1", dial, hclog.NewNullLogger(), func(*raft.RPC) {}, still)
		t.Cleanup(func() { require.NoError(t, tr.Close()) })
		return tr
	}
	f, there := &taker{}, open(nil)
	go func() {
		for {
			select {
			case rpc := <-there.Consumer():
				f.take(rpc)
			case <-there.layer.closed:
				return
			}
		}
	}()
	return open(func(context.Context, raft.ServerID) (net.Conn, error) {
		near, far := newLink(bytesPerSecond)
		go there.Serve(far, Party{})
		return near, nil
	}), f
}

// linkBuffer is what a link takes at once, as the buffers of sockets do.
const linkBuffer = 4 << 20

// direction is one half of a duplex link.
type direction struct {
	mu     sync.Mutex
	rate   int
	data   []byte
	moved  time.Time // up to when bytes of data have arrived
	here   int       // how many have
	closed bool
}

// linkEnd is one end of a link on simulated time.
type linkEnd struct {
	in, out             *direction
	mu                  sync.Mutex
	readUntil, writeEnd time.Time
}

func newLink(bytesPerSecond int) (near, far net.Conn) {
	there, back := &direction{rate: bytesPerSecond}, &direction{rate: bytesPerSecond}
	return &linkEnd{in: back, out: there}, &linkEnd{in: there, out: back}
}

// try repeats fn until it is done, or a deadline has passed.
func (e *linkEnd) try(deadline *time.Time, fn func() (done bool)) error {
	for !fn() {
		e.mu.Lock()
		late := !deadline.IsZero() && !time.Now().Before(*deadline)
		e.mu.Unlock()
		if late {
			return os.ErrDeadlineExceeded
		}
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}

func (l *direction) move() {
	now := time.Now()
	if n := int(now.Sub(l.moved).Seconds() * float64(l.rate)); n > 0 || len(l.data) == l.here {
		l.here, l.moved = min(len(l.data), l.here+n), now
	}
}

func (e *linkEnd) Read(p []byte) (n int, err error) {
	late := e.try(&e.readUntil, func() bool {
		l := e.in
		l.mu.Lock()
		defer l.mu.Unlock()
		l.move()
		n = copy(p, l.data[:l.here])
		l.data, l.here = l.data[n:], l.here-n
		if n == 0 && l.closed {
			err = io.EOF
		}
		return n > 0 || l.closed
	})
	if late != nil {
		return 0, late
	}
	return n, err
}

func (e *linkEnd) Write(p []byte) (n int, err error) {
	late := e.try(&e.writeEnd, func() bool {
		l := e.out
		l.mu.Lock()
		defer l.mu.Unlock()
		l.move()
		if l.closed {
			err = net.ErrClosed
			return true
		}
		took := min(len(p)-n, linkBuffer-len(l.data))
		l.data = append(l.data, p[n:n+took]...)
		n += took
		return n == len(p)
	})
	if late != nil {
		return n, late
	}
	return n, err
}

func (e *linkEnd) Close() error {
	for _, l := range []*direction{e.in, e.out} {
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
	}
	return nil
}

func (e *linkEnd) SetDeadline(at time.Time) error {
	_ = e.SetReadDeadline(at)
	return e.SetWriteDeadline(at)
}

func (e *linkEnd) SetReadDeadline(at time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readUntil = at
	return nil
}

func (e *linkEnd) SetWriteDeadline(at time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writeEnd = at
	return nil
}

func (e *linkEnd) LocalAddr() net.Addr  { return streamAddr("near") }
func (e *linkEnd) RemoteAddr() net.Addr { return streamAddr("far") }
