package survey

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	// A survey is compared with the newest baseline that is at least windowMs old, or else with the oldest. Baselines are
	// saved at least baselineEveryMs apart.
	windowMs        = 20_000
	baselineEveryMs = 10_000
	// noiseMs is the largest change of a lag that still counts as steady. Most consumers commit every 5 s, so their lag
	// varies by that much.
	noiseMs = 6000
)

// baseline holds the counters of an earlier survey, from which later surveys compute rates and trends.
type baseline struct {
	at      int64
	written map[store.TopicID]int64
	groups  map[string]groupBaseline
}

type groupBaseline struct {
	commits, offsetSum, lagMs, lagRecords int64
	members, generation                   int32
	movement                              movement
}

// computeTrends computes rates and trends from the previous survey's baselines, and stores the baselines for the next
// survey.
func (s *Survey) computeTrends(baselines []*baseline) {
	now := s.all.SurveyedAt
	// Drop baselines that are not in the past, which happens if the clock was set back.
	baselines = slices.DeleteFunc(slices.Clone(baselines), func(m *baseline) bool { return m.at >= now })
	for len(baselines) > 1 && now-baselines[1].at >= windowMs {
		baselines = slices.Delete(baselines, 0, 1)
	}
	if len(baselines) > 0 {
		s.all.setRatesSince(baselines[0], baselines[len(baselines)-1])
	}
	if len(baselines) == 0 || now-baselines[len(baselines)-1].at >= baselineEveryMs {
		baselines = append(baselines, s.all.newBaseline())
	}
	s.baselines = baselines
}

// newBaseline copies the overview's counters into a baseline.
func (o *Overview) newBaseline() *baseline {
	m := &baseline{o.SurveyedAt, make(map[store.TopicID]int64, len(o.Topics)), make(map[string]groupBaseline, len(o.Groups))}
	for _, t := range o.Topics {
		m.written[t.TopicID] = t.written
	}
	for _, g := range o.Groups {
		m.groups[g.GroupID] = groupBaseline{g.commits, g.offsetSum, g.LagMs, g.LagRecords, g.Members, g.generation, g.movement}
	}
	return m
}

// setRatesSince sets the records written and read since the baseline m, and each group's trend. It skips a group that is new
// or whose number of committed partitions has changed, because the sums of its offsets are not comparable.
func (o *Overview) setRatesSince(m, newest *baseline) {
	o.WindowMs = o.SurveyedAt - m.at
	for i := range o.Topics {
		t := &o.Topics[i]
		// A topic that is older than the baseline but missing from it was deleted at that time, and has been restored. Its
		// records are not new.
		if was, ok := m.written[t.TopicID]; ok || t.createdAt >= m.at {
			t.RecordsWritten = max(0, t.written-was)
			o.RecordsWritten += t.RecordsWritten
		}
	}
	for i := range o.Groups {
		g := &o.Groups[i]
		if was, ok := newest.groups[g.GroupID]; ok {
			g.trackMovement(was, o.SurveyedAt)
		}
		if was, ok := m.groups[g.GroupID]; ok && was.commits == g.commits {
			g.Trend = trend(g.lagChange(was, o.WindowMs), o.WindowMs)
			g.RecordsRead = g.consumedSince(was)
		}
		o.addRecordsRead(g)
	}
}

func (o *Overview) addRecordsRead(g *GroupLag) {
	o.RecordsRead += max(0, g.RecordsRead)
	if g.RecordsRead == unknown && g.Members > 0 {
		o.RecordsReadIncomplete = true
	}
}

// lagChange returns the milliseconds by which a group has fallen further behind since the baseline, withinMs ago. It is
// negative if the group has caught up. An estimated time lag jumps when batches are merged, so in that case the result is
// based on the fraction of the new records that the group has not read.
func (g *GroupLag) lagChange(was groupBaseline, withinMs int64) int64 {
	read := g.offsetSum - was.offsetSum
	lagGrowth := g.LagRecords - was.lagRecords
	switch {
	case !g.Estimated:
		return g.LagMs - was.lagMs
	case read <= 0:
		return withinMs
	}
	return withinMs * lagGrowth / max(1, read+lagGrowth)
}

// trend classifies a change of lag over withinMs. It returns "" if the change is small and the period is too short to call
// it steady.
func trend(changeMs, withinMs int64) string {
	switch {
	case changeMs > noiseMs:
		return "growing"
	case changeMs < -noiseMs:
		return "shrinking"
	case withinMs >= windowMs:
		return "steady"
	}
	return ""
}
