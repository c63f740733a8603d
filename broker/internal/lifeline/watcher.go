package lifeline

import (
	"context"
	"encoding/binary"
	"io"
	"iter"
	"net"
	"time"

	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// pong is the frame that responds to a ping. Any other frame is the epoch of a broker that may have crashed.
const pong = 0

// maxQueuedFrames bounds the frames that wait for a slow watcher. Further notices are dropped.
const maxQueuedFrames = 64

// watcher is the accepting end of another broker's lifeline.
type watcher struct{ frames chan int64 }

// frames yields the frames of a connection until it ends.
func frames(conn net.Conn) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		var frame int64
		for binary.Read(conn, binary.BigEndian, &frame) == nil && yield(frame) {
		}
	}
}

// Serve responds to the pings of another broker's lifeline, in the background. It closes conn when the lifeline or the Set ends.
func (s *Set) Serve(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		conn.Close()
		return
	}
	w := &watcher{frames: make(chan int64, maxQueuedFrames)}
	s.watchers[w] = struct{}{}
	ctx, cancel := context.WithCancel(s.ctx)
	context.AfterFunc(ctx, func() { conn.Close() })
	s.running.Go(func() {
		defer cancel()
		w.readPings(ctx, conn)
	})
	s.running.Go(func() {
		defer cancel()
		w.writeFrames(ctx, conn)
		s.update(func() { delete(s.watchers, w) })
	})
}

func (w *watcher) readPings(ctx context.Context, conn net.Conn) {
	for ping := make([]byte, 1); ; {
		if _, err := io.ReadFull(conn, ping); err != nil {
			return
		}
		select {
		case w.frames <- pong:
		case <-ctx.Done():
			return
		}
	}
}

func (w *watcher) writeFrames(ctx context.Context, conn net.Conn) {
	for {
		select {
		case frame := <-w.frames:
			conn.SetWriteDeadline(time.Now().Add(peerlink.Timeout))
			if binary.Write(conn, binary.BigEndian, frame) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// notifyWatchers tells the brokers that watch this monitor that the broker with an epoch may have crashed.
func (s *Set) notifyWatchers(epoch int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isMonitor {
		return
	}
	for w := range s.watchers {
		select {
		case w.frames <- epoch:
		default:
		}
	}
}
