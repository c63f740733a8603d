package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// maxRetireDelay exceeds all that a drain and the broker's Close add to twice broker.drain.ms, unless a disk hangs.
const maxRetireDelay = 30 * time.Second

// retireBeforeRemoval lets the leader ask this node to stop its broker, as SIGTERM does, before it removes the node.
func (s *Server) retireBeforeRemoval() {
	var done atomic.Bool
	asked := make(chan struct{})
	begin := sync.OnceFunc(func() { close(asked) })
	s.node.HandleRetire(func() bool {
		begin()
		return done.Load()
	})
	s.background(func(ctx context.Context) {
		select {
		case <-asked:
		case <-ctx.Done():
			return
		}
		defer done.Store(true)
		stuck := time.AfterFunc(2*s.config.Kafka.DrainTime+maxRetireDelay, func() { done.Store(true) })
		defer stuck.Stop()
		s.logger.Info("this node is about to be removed, and stops its broker")
		s.drain(ctx)
		s.stopKafka()
	})
}
