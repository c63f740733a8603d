package upstream

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// suspectAfter is how long a request waits before its broker is probed.
	suspectAfter = time.Second
	// silentAfter is how long a probe waits before its broker counts as silent.
	silentAfter = 3 * time.Second
	// probeLifetime ends the probing of a broker that nobody asks about.
	probeLifetime = time.Minute
	// anyBroker stands for the one that the client picks to look leaders up.
	anyBroker = -1
)

var errSilent = errors.New("the source does not respond")

// silence knows the brokers of the source that respond to nothing. A connection's responses are sent in order, so a batch that
// waited for such a broker would hold up the producer's other topics. One that is slow or throttles responds to a probe, which
// uses another connection, and its batches wait as long as their producer allows.
type silence struct {
	source *source.Source

	// mu guards probes and the neededAt of each. It is not held during a probe.
	mu     sync.Mutex
	probes map[int32]*probe
}

// probe asks one broker until it responds.
type probe struct {
	silent, ended chan struct{}
	neededAt      time.Time
}

// isSilent reports whether a broker is known not to respond.
func (s *silence) isSilent(broker int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.probes[broker]
	if p == nil {
		return false
	}
	p.neededAt = time.Now()
	select {
	case <-p.silent:
		return true
	default:
		return false
	}
}

// watch returns the context of one request, which ends with errSilent if its broker is. Probes may run until ctx ends.
func (s *silence) watch(ctx context.Context, broker int32) (_ context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(suspectAfter, func() {
		for ; watched.Err() == nil; sleep.For(watched, suspectAfter) {
			s.startProbe(ctx, anyBroker) // or the next round would wait again, for its leaders
			p := s.startProbe(ctx, broker)
			select {
			case <-p.silent:
				cancel(errSilent)
			case <-p.ended:
			case <-watched.Done():
			}
		}
	})
	return watched, func() {
		timer.Stop()
		cancel(nil)
	}
}

// startProbe returns the probe of a broker, and starts it if there is none.
func (s *silence) startProbe(ctx context.Context, broker int32) *probe {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.probes == nil {
		s.probes = map[int32]*probe{}
	}
	if s.probes[broker] == nil {
		s.probes[broker] = &probe{silent: make(chan struct{}), ended: make(chan struct{}), neededAt: time.Now()}
		go s.run(ctx, broker, s.probes[broker])
	}
	return s.probes[broker]
}

// run repeats a probe until the broker responds, or nobody has asked about it for probeLifetime.
func (s *silence) run(ctx context.Context, broker int32, p *probe) {
	timer := time.AfterFunc(silentAfter, func() { close(p.silent) })
	for needed := true; needed && s.timesOut(ctx, broker); {
		s.mu.Lock()
		needed = time.Since(p.neededAt) < probeLifetime
		s.mu.Unlock()
	}
	timer.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.probes, broker)
	close(p.ended)
}

// timesOut sends one probe, and reports whether it has failed slowly. A broker that fails at once holds nobody up.
func (s *silence) timesOut(ctx context.Context, broker int32) bool {
	client, err := s.source.Client()
	if err != nil {
		return false
	}
	var to kmsg.Requestor = client
	if broker != anyBroker {
		to = client.Broker(int(broker))
	}
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, err = to.Request(limited, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	return err != nil && ctx.Err() == nil && time.Since(began) >= suspectAfter
}
