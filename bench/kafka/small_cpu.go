package kafka

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// timeNoise is the ratio up to which two timed figures count as equal.
const timeNoise = 1.15

// cpuTally adds up the turns of one release.
type cpuTally struct {
	idle, busy phase
	produce    latencies
}

func (p *phase) add(more phase) {
	p.took, p.cpu, p.Gets, p.Puts = p.took+more.took, p.cpu+more.cpu, p.Gets+more.Gets, p.Puts+more.Puts
}

// perRecord is in milliseconds.
func (t *cpuTally) perRecord() float64 {
	return 1000 * t.busy.cpu.Seconds() / float64(len(t.produce))
}

func smallCPU(ctx context.Context, r *run) error {
	r.describe("CPU of three nodes that take %d records a second", smallRate)
	var ours, baseline cpuTally
	if err := r.inTurnsWithBaseline(ctx, ours.turn, baseline.turn); err != nil {
		return err
	}
	ours.report(r, "cpnode")
	if r.baseline != "" {
		baseline.report(r, "baseline")
		r.atMost("for each record, against the baseline", ratio(ours.perRecord(), baseline.perRecord()), timeNoise, " times")
	}
	return nil
}

func (t *cpuTally) turn(ctx context.Context, p *peer) error {
	r, name := p.run, ""
	if p.baseline {
		name = "baseline-"
	}
	l, err := p.live(ctx, everyZone())
	if err != nil {
		return err
	}
	busy, err := l.warmFlow(ctx, name+"busy", smallRate, size(r, 4*time.Second, time.Second/2), r.length(8*time.Second, time.Second))
	if err != nil {
		return err
	}
	l.closeProducers()
	idle, err := p.measure(ctx, name+"idle", func() error { return sleep.For(ctx, r.length(5*time.Second, time.Second)) })
	if err != nil {
		return err
	}
	t.busy.add(busy.phase)
	t.idle.add(idle)
	t.produce = append(t.produce, busy.produce...)
	return l.verify(ctx, "b", l.partitions)
}

func (t *cpuTally) report(r *run, name string) {
	r.withRequests(t.busy).note(name+", for each record", t.perRecord(), " ms")
	r.noteLatency(name+", produce", t.produce)
	r.withRequests(t.idle).note(name+", idle", t.idle.cpuPercent(), " % of a core")
}
