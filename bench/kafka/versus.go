package kafka

import (
	"context"
	"slices"
)

// versusSet names the works that hold this release against the binary of --baseline.
const versusSet = "versus"

// turns has one figure of each turn, for this release and for the baseline.
type turns struct{ own, baseline []float64 }

func (t *turns) add(p *peer, figure float64) {
	if p.baseline {
		t.baseline = append(t.baseline, figure)
	} else {
		t.own = append(t.own, figure)
	}
}

// means is NaN for a baseline that has not run, which misses every target of a ratio.
func (t *turns) means(unit string) pair {
	mean := func(figures []float64) (sum float64) {
		for _, f := range figures {
			sum += f
		}
		return ratio(sum, float64(len(figures)))
	}
	return pair{own: mean(t.own), other: mean(t.baseline), unit: unit, otherName: "the baseline"}
}

// capped makes a row whose own figure is held to a limit.
func (p pair) capped(figure string, limit float64) speedRow {
	row := p.shown(figure)
	row.target = atMost(p.own, limit, p.unit)
	return row
}

// noWorse is the ratio up to which two figures count as equal. Counts vary by less from turn to turn.
const noWorse = 1.05

// timeNoise is the same ratio for figures that depend on timing, which vary more.
const timeNoise = 1.15

// inTurns calls run for this release and the baseline, in order and then in reverse, to cancel out drift. run starts nodes that choose
// has been applied to.
func (r *run) inTurns(run func(choose func(*peer)) error) error {
	for _, isBaseline := range []bool{false, true, true, false} {
		var err error
		switch {
		case !isBaseline:
			err = run(func(*peer) {})
		case r.baseline != "":
			err = run((*peer).useBaseline)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// versus measures a new cluster in each turn.
func (r *run) versus(ctx context.Context, m measure) error {
	return r.inTurns(func(choose func(*peer)) error { return r.onNodes(ctx, choose, m) })
}

// followerZone returns the zone of a node that does not lead, so that all turns have the same way to the leader.
func (p *peer) followerZone(ctx context.Context) (string, error) {
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return "", err
	}
	return p.cluster.Others(leader)[0].ID, nil
}

// mostWritten is the bytes of the process that has written the most to its disk.
func (p phase) mostWritten() int64 {
	written := []int64{0}
	for _, u := range p.used {
		written = append(written, u.Written)
	}
	return slices.Max(written)
}
