package survey

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// gapInterval is how often the surveyor checks for gaps whose records should be read.
const gapInterval = 2 * time.Second

// RecordReader returns a page of records. It does not check permissions.
type RecordReader func(context.Context, *console.RecordsRequest) (*console.RecordsPage, error)

// Sources supplies what a Surveyor cannot read from the state by itself. Each field may be nil.
type Sources struct {
	// AssignedTopics returns the topics that are assigned to a group's members. The state holds assignments in the group
	// coordinator's encoding, which this package does not know.
	AssignedTopics func(tx *store.ReadTx, groupID string) []string
	// Records reads records from objects, in order to identify transaction markers and aborted records.
	Records RecordReader
}

// SetSources replaces the sources, with effect from the next query.
func (s *Surveyor) SetSources(sources Sources) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sources = sources
}

func (s *Surveyor) currentSources() Sources {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sources
}

// Run does the surveyor's background work until ctx ends. It records the history, for which it calls traffic every 10 s. It
// also reads the records at which groups are stalled, to find out whether those are only transaction markers and aborted
// records.
func (s *Surveyor) Run(ctx context.Context, traffic func(context.Context) Traffic) {
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() { s.runEvery(ctx, gapInterval, func() { s.readGaps(ctx) }) })
	r := newRecorder(ctx, s)
	s.runEvery(ctx, trafficInterval, func() { r.tick(traffic(ctx)) })
}

// runEvery calls do after each interval, until ctx ends.
func (s *Surveyor) runEvery(ctx context.Context, interval time.Duration, do func()) {
	ticker := s.clock.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.Chan():
			do()
		case <-ctx.Done():
			return
		}
	}
}
