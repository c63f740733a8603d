package plane

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// manyPartitions should cost a commit little more than usualPartitions.
const manyPartitions = 10_000

// mixes measures, on processes, what more partitions, a stream of reads and random object keys cost commits.
func (r *runner) mixes() {
	r.step("mixes: partitions, reads and keys")
	r.withProcesses(func(p *processes) {
		usual := p.createTopic(usualPartitions)
		wide := p.createTopic(manyPartitions)
		alone, random := p.commits(usual, manyClients), newFiles(usual, manyClients, 10, false)
		random.randomKeys = true
		s := r.inTurns(p.commits(wide, manyClients), alone, r.beside(alone, 200, p.read(usual)), p.turn(manyClients, random.commit(p.client.CommitFile)))
		line := r.add("mixes", "64 clients, 10,000 partitions", "files/s", s[0].figures()).against("100 partitions", s[1].figures())
		line.atMost("at most 1.5x the processor time", s[0].cpuEach()/max(1, s[1].cpuEach()), 1.5)
		line = r.add("mixes", "64 clients, 200 linearizable reads a second", "files/s", s[2].figures()).against("no reads", s[1].figures())
		line.atLeast("at least 0.95 of the rate", line.Floor.RateRatio, 0.95)
		r.add("mixes", "64 clients, random object keys", "files/s", s[3].figures()).against("rising keys", s[1].figures())
	})
}

// beside is a load with concurrent background calls at a fixed rate.
func (t *trial) beside(load turn, perSecond int, fn call) turn {
	return turn{load.pids, func(d time.Duration) (s sample) {
		tick := time.NewTicker(time.Second / time.Duration(perSecond))
		defer tick.Stop()
		paced := func(ctx context.Context, client int) error {
			<-tick.C
			return fn(ctx, client)
		}
		t.during(8, paced, func(context.Context) { s = load.run(d) })
		return s
	}}
}

// growth measures, on processes, memory and the start after a kill with ten times the usual batches.
func (r *runner) growth() {
	r.withProcesses(func(p *processes) {
		t := p.createTopic(usualPartitions)
		f, batches := newFiles(t, mostClients, 10, false), r.options.Scale.Batches
		r.step("growth: committing %d batches", 10*batches)
		small := p.fill(f, batches)
		large := p.fill(f, 10*batches)
		r.step("growth: killing all nodes")
		starts := p.killAndStart(f, r.options.Duration/8)
		line := r.add("growth", fmt.Sprintf("%d batches, all killed after a burst, until all are ready", 10*batches), "starts/s", starts.figures())
		line.within("ready within 1.5 s", line.P50, microseconds(1500*time.Millisecond))
		line.atMost("at most 150 MiB more memory than with a tenth", float64(large-small)/(1<<20), 150)
		line.Note = fmt.Sprintf("most memory of a node beyond the page cache, %d clients: %d MiB, with a tenth %d MiB", mostClients, large>>20, small>>20)
	})
}

// fill commits up to the given number of batches, and returns the peak memory of any node.
func (p *processes) fill(f *files, batches int) (peak int64) {
	p.during(len(f.clients), f.commit(p.client.CommitFile), func(ctx context.Context) {
		for done := false; !done && !p.failed(); {
			done = sleep.For(ctx, 100*time.Millisecond) != nil || f.batches.Load() >= int64(batches)
			for _, pid := range p.pids() {
				peak = max(peak, try(p.trial, func() (procstat.Usage, error) { return procstat.Of(pid) }).Own)
			}
		}
	})
	return peak
}

// killAndStart times three starts, each after commits that the nodes must apply again.
func (p *processes) killAndStart(f *files, burst time.Duration) (starts sample) {
	for range 3 {
		p.runFor(len(f.clients), burst, f.commit(p.client.CommitFile))
		for _, n := range p.Nodes {
			n.Kill()
		}
		p.timed(&starts, func() { p.check(p.Start(p.ctx)) })
	}
	return starts
}
