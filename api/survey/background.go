package survey

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// gapInterval is how often the surveyor looks for gaps that are to be read.
const gapInterval = 2 * time.Second

// RecordReader returns a page of records, and checks no permission.
type RecordReader func(context.Context, *console.RecordsRequest) (*console.RecordsPage, error)

// Sources supply what a surveyor cannot read from the state by itself. Each may be nil.
type Sources struct {
	// AssignedTopics returns the topics that are assigned to the members of a group, in the coordinator's encoding.
	AssignedTopics func(tx *store.ReadTx, groupID string) []string
	// Records identifies transaction markers and aborted records in objects.
	Records RecordReader
}

// SetSources counts from the next query on.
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

// Run keeps the history, and reads the records behind which groups stand still, until ctx ends. It calls traffic every
// 10 s.
func (s *Surveyor) Run(ctx context.Context, traffic func(context.Context) Traffic) {
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() { s.every(ctx, gapInterval, func() { s.readGaps(ctx) }) })
	r := newRecorder(ctx, s)
	s.every(ctx, trafficInterval, func() { r.tick(traffic(ctx)) })
}

func (s *Surveyor) every(ctx context.Context, interval time.Duration, do func()) {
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
