package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/internal/sleep"
)

// rampRates are records of 1 KiB a second, each for an equal part of the time.
var rampRates = []int{10, 100, 1000, 3000, 10_000, 50_000, 10_000, 3000, 1000, 100, 10}

// ramp has brokers change from inline writes to the bucket and back. Its producers are not idempotent, so that
// the brokers alone keep the order.
func ramp(ctx context.Context, p *peer, length time.Duration, note note) error {
	s, err := p.stream(ctx, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(64))
	if err != nil {
		return err
	}
	defer s.close()
	watching, stop := context.WithCancel(ctx)
	var watcher errgroup.Group
	var most peaks
	watcher.Go(func() error { return most.watch(watching, p) })
	for _, rate := range rampRates {
		s.write(ctx, rate, length/time.Duration(len(rampRates)))
	}
	took, err := s.flush(ctx)
	stop()
	if err = errors.Join(err, watcher.Wait()); err != nil {
		return err
	}
	note("the last ten records, p50, ms", quantile(took[max(0, len(took)-10):], 0.5))
	note("slowest record, ms", quantile(took, 1))
	note("longest pause, ms", s.longest.Seconds()*1000)
	note("most memory of a node, MiB", most.memory/(1<<20))
	note("largest raft log, MiB", most.log/(1<<20))
	if _, err = s.read(ctx, zones[0], s.sent); s.longest > time.Second {
		err = errors.Join(err, fmt.Errorf("a producer had no answer for %s", s.longest))
	}
	return err
}

// peaks are the most bytes that any node had.
type peaks struct{ memory, log float64 }

func (m *peaks) watch(ctx context.Context, p *peer) error {
	for sleep.For(ctx, time.Second) == nil {
		for i, pid := range p.pids {
			used, err := procstat.Of(pid)
			log, unread := scrape(ctx, p.cluster.Nodes[i:i+1], `cpnode_store_file_bytes{file="raft_log"}`, `cpnode_store_file_bytes{file="raft_wal"}`)
			if err = errors.Join(err, unread); err != nil && ctx.Err() == nil {
				return err
			}
			m.memory, m.log = max(m.memory, float64(used.Own)), max(m.log, log)
		}
	}
	return nil
}
