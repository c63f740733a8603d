package mix

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// BeforeDisaster starts the writers again. A restore must keep all that was acknowledged before this call, and may undo the rest.
func (m *Mix) BeforeDisaster(ctx context.Context, site Site) {
	g := m.newGeneration(ctx, site)
	probe := g.newActor("the epoch before the disaster")
	defer probe.close()
	insist(ctx, "the leader epoch", func(ctx context.Context) {
		m.epoch = probe.listOffset(ctx, partition{m.witness, 0}, latest, false).LeaderEpoch
	})
	m.ledger.update(func() { m.ledger.isProvisional = true })
	m.schemas.MarkArchived()
	g.startWriters()
}

// AfterRestore checks that each log is a prefix of what it was, and that transactions are whole. It then starts the clients again.
func (m *Mix) AfterRestore(ctx context.Context, site Site) {
	g := m.newGeneration(ctx, site)
	m.ledger.update(func() { m.ledger.isProvisional = false })
	m.schemas.Restored()
	auditor := g.newActor("the check of the restore")
	defer auditor.close()
	auditor.readFinal(ctx)
	for _, p := range append(partitionsOf(m.witness), partitionsOf(m.shared...)...) {
		kept := m.ledger.keepPrefix(p)
		var restored int64
		insist(ctx, "the end of "+p.String(), func(ctx context.Context) { restored = auditor.listEnd(ctx, p, false) })
		g.read("the truncation of "+p.String(), func(a *actor, ctx context.Context) {
			<-a.settled.Done() // so that the log has grown
			a.checkTruncation(ctx, p, kept, restored-store.MinOffsetGap)
		})
	}
	m.ledger.check()
	g.startWriters()
	g.startReaders()
}

func (l *ledger) mayBeUndone() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isProvisional
}

// keepPrefix confirms the provisional offsets that a restored log must have: those below a record that was read, and those of committed
// transactions. It returns the offset after the last record that the log has kept.
func (l *ledger) keepPrefix(p partition) (end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	log := l.logOf(p)
	for _, w := range log.writes {
		end = max(end, w.offset+1)
	}
	for _, w := range log.writes {
		isCommitted := w.transaction != nil && w.transaction.isCommitted
		switch {
		case w.provisionalOffset == verify.Unknown:
		case w.provisionalOffset < end || isCommitted || w.isStored():
			l.place(w, w.provisionalOffset, "was acknowledged before the restore")
			log.end = max(log.end, w.offset+1)
		default:
			l.observer.Reach(lostByRestore)
		}
	}
	return end
}

// checkTruncation asks where the epoch before the disaster ends. A later offset would hide from consumers that they have read lost records.
func (a *actor) checkTruncation(ctx context.Context, p partition, keptEnd, restoredEnd int64) {
	asked := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	asked.Partition = p.index
	asked.LeaderEpoch = a.epoch
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: p.Name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{asked}},
	}
	insist(ctx, "the end of the former epoch", func(ctx context.Context) {
		result := must.Get(request.RequestWith(ctx, a.anyBroker())).Topics[0].Partitions[0]
		must.Do(kerr.ErrorForCode(result.ErrorCode))
		if result.EndOffset < keptEnd || result.EndOffset > restoredEnd {
			a.observer.Fail("a restore hides its truncation: the former epoch of %s ends at %d, and its records at %d",
				p, result.EndOffset, keptEnd)
		}
	})
}
