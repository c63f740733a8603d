package main

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

// A call into a disk that hangs cannot be cancelled, and Close must wait for it before it closes the files. So the bounds of a
// shutdown are the process's: it exits without the rest, which is as safe as a crash.
const (
	// stopGrace is the time that a shutdown has beyond broker.drain.ms. With lastWordsTime it is the 20 s of the manual.
	stopGrace = 18 * time.Second
	// minCloseTime lets a broker commit what it has accepted, however long its drain has taken.
	minCloseTime = 12 * time.Second
	// maxDrainDelay exceeds all that a drain adds to twice broker.drain.ms.
	maxDrainDelay = 16 * time.Second
)

var errStopAbandoned = errors.New("the shutdown did not finish in time; nothing that was acknowledged is lost")

// stop drains the service until draining ends, calls endDrain, and closes the service.
func (s service) stop(draining context.Context, endDrain func(), c config.Config) error {
	began := time.Now()
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.Drain(draining)
	}()
	select {
	case <-drained:
	case <-time.After(2*c.Kafka.DrainTime + maxDrainDelay):
		c.Logger.Warn("closing without the rest of the drain", "reason", s.whyStuck())
	}
	endDrain()
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(max(c.Kafka.DrainTime+stopGrace-time.Since(began), minCloseTime)):
		c.Logger.Error("exiting without the rest of the shutdown", "waited", time.Since(began).Round(time.Second), "reason", s.whyStuck())
		return errStopAbandoned
	}
}

func (s service) whyStuck() string {
	switch {
	case s.diskHangs == nil:
		return "the object store or the nodes do not respond"
	case s.diskHangs():
		return "a write to this node's raft log hangs: check its disk"
	}
	return "the disk, the object store or the other nodes do not respond"
}

// startUnlessStuck lets a start finish after ctx has ended, so that an early signal is a clean stop too.
func startUnlessStuck(ctx context.Context, c config.Config, start func(context.Context, config.Config) (service, error)) (service, error) {
	type result struct {
		service service
		err     error
	}
	started := make(chan result, 1)
	go func() {
		s, err := start(context.WithoutCancel(ctx), c)
		started <- result{s, err}
	}()
	select {
	case r := <-started:
		return r.service, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-started:
		return r.service, r.err
	case <-time.After(stopGrace):
		c.Logger.Error("exiting without the rest of the start", "reason", "the disk or the object store is slow, or does not respond")
		return service{}, errStopAbandoned
	}
}
