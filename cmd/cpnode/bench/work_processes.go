package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/procstat"
)

// manyPartitions should cost a commit little more than usualPartitions.
const manyPartitions = 10_000

// mixes measures, on processes, what more partitions, a stream of reads and random object keys cost commits.
func (r *runner) mixes(ctx context.Context) error {
	r.step("mixes: partitions, reads and keys")
	return r.withProcesses(ctx, func(p *processes) error {
		usual, usualErr := p.createTopic(ctx, usualPartitions)
		wide, wideErr := p.createTopic(ctx, manyPartitions)
		if err := errors.Join(usualErr, wideErr); err != nil {
			return err
		}
		alone, random := p.commits(usual, manyClients), newFiles(usual, manyClients, 10, false)
		random.randomKeys = true
		s, err := r.inTurns(ctx, p.commits(wide, manyClients), alone, beside(alone, 200, p.read(usual)), p.turn(manyClients, random.commit(p.commitFile)))
		if err != nil {
			return err
		}
		line := r.add("mixes", "64 clients, 10,000 partitions", "files/s", s[0].figures()).against("100 partitions", s[1].figures())
		line.atMost("at most 1.5x the processor time", s[0].cpuEach()/max(1, s[1].cpuEach()), 1.5)
		line = r.add("mixes", "64 clients, 200 linearizable reads a second", "files/s", s[2].figures()).against("no reads", s[1].figures())
		line.atLeast("at least 0.95 of the rate", line.Floor.RateRatio, 0.95)
		r.add("mixes", "64 clients, random object keys", "files/s", s[3].figures()).against("rising keys", s[1].figures())
		return nil
	})
}

// beside is a turn during which others call so often.
func beside(t turn, perSecond int, fn call) turn {
	return turn{t.pids, func(ctx context.Context, d time.Duration) (sample, error) {
		tick := time.NewTicker(time.Second / time.Duration(perSecond))
		defer tick.Stop()
		others := startClients(ctx, 8, func(ctx context.Context, client int) error {
			<-tick.C
			return fn(ctx, client)
		})
		s, err := t.run(ctx, d)
		_, othersErr := others.stop()
		return s, errors.Join(err, othersErr)
	}}
}

// growth measures, on processes, memory and the start after a kill with ten times the usual batches.
func (r *runner) growth(ctx context.Context) error {
	return r.withProcesses(ctx, func(p *processes) error {
		t, err := p.createTopic(ctx, usualPartitions)
		if err != nil {
			return err
		}
		f, batches := newFiles(t, mostClients, 10, false), r.options.Scale.Batches
		r.step("growth: committing %d batches", 10*batches)
		small, smallErr := p.fill(ctx, f, batches)
		large, largeErr := p.fill(ctx, f, 10*batches)
		if err := errors.Join(smallErr, largeErr); err != nil {
			return err
		}
		r.step("growth: killing all nodes")
		starts, err := p.killAndStart(ctx, f, r.options.Duration/8)
		if err != nil {
			return err
		}
		line := r.add("growth", fmt.Sprintf("%d batches, all killed after a burst, until all are ready", 10*batches), "starts/s", starts.figures())
		line.within("ready within 1.5 s", line.P50, microseconds(1500*time.Millisecond))
		line.atMost("at most 150 MiB more memory than with a tenth", float64(large-small)/(1<<20), 150)
		line.Note = fmt.Sprintf("most memory of a node beyond the page cache, %d clients: %d MiB, with a tenth %d MiB", mostClients, large>>20, small>>20)
		return nil
	})
}

// fill commits until there are so many batches, and returns the most memory that a node had meanwhile.
func (p *processes) fill(ctx context.Context, f *files, batches int) (peak int64, err error) {
	load := startClients(ctx, len(f.clients), f.commit(p.commitFile))
	for done := false; !done && err == nil; {
		select {
		case <-load.failed:
			done = true
		case <-time.After(100 * time.Millisecond):
			done = f.batches.Load() >= int64(batches)
		}
		for _, pid := range p.pids() {
			used, failed := procstat.Of(pid)
			peak, err = max(peak, used.Own), errors.Join(err, failed)
		}
	}
	_, loadErr := load.stop()
	return peak, errors.Join(err, loadErr)
}

// killAndStart times three starts, each after commits that the nodes must apply again.
func (p *processes) killAndStart(ctx context.Context, f *files, burst time.Duration) (starts sample, _ error) {
	for range 3 {
		if _, err := runFor(ctx, len(f.clients), burst, f.commit(p.commitFile)); err != nil {
			return starts, err
		}
		for _, n := range p.Nodes {
			n.Kill()
		}
		start, err := repeat(ctx, 1, func(int) error { return p.Start(ctx) })
		if err != nil {
			return starts, err
		}
		starts = join(starts, start)
	}
	return starts, nil
}
