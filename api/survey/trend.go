package survey

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	// A survey is compared with the youngest mark that is windowMs old, or else with the oldest.
	windowMs    = 20_000
	markEveryMs = 10_000
	// noiseMs is by how much a lag may change and be steady: most consumers commit every 5 s.
	noiseMs = 6000
)

// mark is what later surveys need of an earlier one.
type mark struct {
	at      int64
	written map[store.TopicID]int64
	groups  map[string]groupMark
}

type groupMark struct{ commits, read, lagMs, lagRecords int64 }

// compare works out rates and trends, and keeps the marks for the next survey.
func (s *Survey) compare(marks []*mark) {
	now := s.all.SurveyedAt
	marks = slices.DeleteFunc(slices.Clone(marks), func(m *mark) bool { return m.at >= now }) // the clock was set back
	for len(marks) > 1 && now-marks[1].at >= windowMs {
		marks = slices.Delete(marks, 0, 1)
	}
	if len(marks) > 0 {
		s.all.since(marks[0])
	}
	if len(marks) == 0 || now-marks[len(marks)-1].at >= markEveryMs {
		marks = append(marks, s.all.mark())
	}
	s.marks = marks
}

func (o *Overview) mark() *mark {
	m := &mark{o.SurveyedAt, make(map[store.TopicID]int64, len(o.Topics)), make(map[string]groupMark, len(o.Groups))}
	for _, t := range o.Topics {
		m.written[t.TopicID] = t.written
	}
	for _, g := range o.Groups {
		m.groups[g.GroupID] = groupMark{g.commits, g.read, g.LagMs, g.LagRecords}
	}
	return m
}

func (o *Overview) since(m *mark) {
	o.WindowMs = o.SurveyedAt - m.at
	for i := range o.Topics {
		t := &o.Topics[i]
		// A topic that is older than the mark and not in it was deleted then: its records are not new.
		if was, ok := m.written[t.TopicID]; ok || t.createdAt >= m.at {
			t.RecordsWritten = max(0, t.written-was)
			o.RecordsWritten += t.RecordsWritten
		}
	}
	for i := range o.Groups {
		g := &o.Groups[i]
		if was, ok := m.groups[g.GroupID]; ok && was.commits == g.commits {
			g.Trend = trend(g.lagChange(was, o.WindowMs), o.WindowMs)
			g.RecordsRead = max(0, g.read-was.read)
			o.RecordsRead += g.RecordsRead
		}
	}
}

// lagChange is by how many milliseconds a group has fallen behind. An estimated lag jumps when
// batches are merged, so then it goes by the share of the new records that the group has read.
func (g *GroupLag) lagChange(was groupMark, withinMs int64) int64 {
	read := g.read - was.read
	more := g.LagRecords - was.lagRecords
	switch {
	case !g.Estimated:
		return g.LagMs - was.lagMs
	case read <= 0:
		return withinMs
	}
	return withinMs * more / max(1, read+more)
}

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
