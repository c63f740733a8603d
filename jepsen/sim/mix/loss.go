package mix

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// BeforeLoss is Resume for a cluster that will lose objects. The witness may lose records too, and can then no longer tell the outcome
// of a transaction. So all clients use the steady network, on which a producer learns every outcome. Any goroutine may call endWriters.
func (m *Mix) BeforeLoss(ctx context.Context, site Site) (endWriters func()) {
	site.Erratic = site.Network
	m.Resume(ctx, site)
	return m.current.rest
}

// NoteTableOffsets is called before objects are lost. The tables must keep their rows of all records that they have taken by now.
func (m *Mix) NoteTableOffsets(ctx context.Context) {
	a := m.current.newActor("the offsets of the tables")
	defer a.close()
	for _, t := range m.tables {
		insist(ctx, "the table of "+t.Name, func(ctx context.Context) {
			for _, p := range a.describeTable(ctx, t).Partitions {
				m.ledger.update(func() { m.ledger.logOf(partition{t.topic, p.Partition}).inTableBeforeLoss = p.Offset })
			}
		})
	}
}

// MayLose returns a function that selects the objects to corrupt by their rows. An object must have records of a shared topic. It must
// have none of a topic that the cluster writes itself, because the checkers compare such a topic with the state.
func (m *Mix) MayLose(ctx context.Context) func(rows []ops.BatchInFile) bool {
	names := map[store.TopicID]string{}
	for _, t := range must.Get(m.current.control.ListTopics(ctx, &ops.ListTopicsRequest{})).Topics {
		names[t.TopicID] = t.TopicName
	}
	isShared := func(row ops.BatchInFile) bool { return slices.Contains(m.sharedNames(), names[row.TopicID]) }
	isInternal := func(row ops.BatchInFile) bool {
		return strings.HasPrefix(names[row.TopicID], "_") || strings.HasPrefix(names[row.TopicID], deadLetterPrefix)
	}
	return func(rows []ops.BatchInFile) bool {
		return slices.ContainsFunc(rows, isShared) && !slices.ContainsFunc(rows, isInternal)
	}
}

// GiveUp takes the records that cpnode files give-up has reported as lost. Only those may be missing from now on.
func (m *Mix) GiveUp(ranges []api.RecordRange) { m.ledger.giveUp(ranges) }

// CheckGivenUp follows Finish. It demands that consumers get no record from the ranges that were reported as lost.
func (m *Mix) CheckGivenUp(ctx context.Context, site Site, ranges []api.RecordRange) {
	a := m.newGeneration(ctx, site).newActor("the check of the lost records")
	defer m.Stop()
	defer a.close()
	for _, p := range append(partitionsOf(m.witness), partitionsOf(m.shared...)...) {
		lost := &log{givenUp: slices.DeleteFunc(slices.Clone(ranges), func(r api.RecordRange) bool {
			return r.TopicID != p.id || r.Partition != p.index
		})}
		if len(lost.givenUp) == 0 {
			continue
		}
		a.scanUntil(ctx, "a whole read of "+p.String(), p, false, func(_ context.Context, read verify.Read) {
			for _, record := range read.Records {
				if lost.isGivenUp(record.Offset) {
					a.observer.Fail("a record that was reported as lost is still readable: offset %d of %s", record.Offset, p)
				}
			}
		})
	}
}

func (l *ledger) giveUp(ranges []api.RecordRange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, log := range l.logs {
		for _, r := range ranges {
			if r.TopicID == p.id && r.Partition == p.index {
				log.givenUp = append(log.givenUp, r)
			}
		}
	}
}

func (l *ledger) isGivenUpAt(p partition, offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.logOf(p).isGivenUp(offset)
}

// isGivenUp needs the ledger's lock, as mayMissTable does.
func (log *log) isGivenUp(offset int64) bool {
	return slices.ContainsFunc(log.givenUp, func(r api.RecordRange) bool { return r.FirstOffset <= offset && offset <= r.LastOffset })
}

// mayMissTable reports whether a record may have been lost before its table took it.
func (log *log) mayMissTable(w *write) bool {
	return log.isGivenUp(w.offset) && w.offset >= log.inTableBeforeLoss
}
