package server

import (
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/broker/browse"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/store"
)

// startSurveyor completes the lag of consumer groups, and keeps the history of the web UI.
func (s *Server) startSurveyor() {
	// It has its own browser, so that it takes no turn from a person.
	s.plane.SetSurveySources(survey.Sources{AssignedTopics: assignedTopics, Records: browse.New(s.readState, s.guarded).Records})
	s.background(func(ctx context.Context) { s.plane.RunSurveyor(ctx, s.produceLatency) })
}

func (s *Server) produceLatency() (l survey.Latency) {
	if kafka := s.kafka.Load(); kafka != nil {
		l.Count, l.Seconds = kafka.ProduceLatency()
	}
	return l
}

func assignedTopics(tx *store.ReadTx, id string) []string {
	g, err := group.Inspect(func(fn func(*store.ReadTx) error) error { return fn(tx) }, id)
	if err != nil || g == nil { // the coordinator of another program has its own encoding, and its commits still count
		return nil
	}
	topics := map[string]bool{}
	for _, m := range g.Members {
		for _, t := range m.Partitions {
			if len(t.Partitions) > 0 {
				topics[t.Topic] = true
			}
		}
	}
	return slices.Collect(maps.Keys(topics))
}
