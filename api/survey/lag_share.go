package survey

import (
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/store"
)

// measureShare is measureCommit for a share group. It treats the start offset as the committed offset, and does not count the finished
// records after the start offset.
func (q *lagQuery) measureShare(p *PartitionLag, t *store.Topic, k store.LogKey, l *store.Log) error {
	row, hasRow, err := q.tx.SharePartition(q.group, k)
	if err != nil {
		return err
	}
	if !hasRow || row.StartOffset < 0 {
		return q.measureUnstartedShare(p, t, k, l, hasRow)
	}
	p.Offset = max(row.StartOffset, l.LogStartOffset)
	p.CommittedAt = row.AdvancedAt
	lag := row.Lag(l)
	if p.trashed || lag == 0 {
		return nil
	}
	err = q.measureLag(p, t, k, l, &store.GroupOffset{Offset: row.StartOffset, CommittedAt: row.AdvancedAt, UnreadSince: row.UnreadSince})
	p.LagRecords = lag
	return err
}

// measureUnstartedShare sets the lag in a partition without a start offset, from where the group will start. The coordinator starts a
// partition that was added to a topic of the group at the first record. In any other partition, share.auto.offset.reset decides.
func (q *lagQuery) measureUnstartedShare(p *PartitionLag, t *store.Topic, k store.LogKey, l *store.Log, hasRow bool) (err error) {
	if p.trashed {
		return nil
	}
	wasAdded := false
	if !hasRow {
		if wasAdded, err = q.hasStartedTopic(k.Topic); err != nil {
			return err
		}
	}
	reset, err := q.readOffsetReset()
	startsAtEnd := !wasAdded && !reset.Earliest && !reset.ByDuration
	if err != nil || startsAtEnd {
		return err
	}
	if !wasAdded && reset.ByDuration {
		first, found, err := q.tx.FirstBatchAtOrAfter(l, q.nowMs-reset.Duration.Milliseconds())
		if err != nil || !found {
			return err
		}
		p.Offset = first.BaseOffset
	}
	err = q.measureLag(p, t, k, l, &store.GroupOffset{Offset: unknown, CommittedAt: unknown})
	p.Offset = unknown
	return err
}

// hasStartedTopic reports whether the share group has a start offset in any partition of a topic.
func (q *lagQuery) hasStartedTopic(topic store.TopicID) (bool, error) {
	started, isKnown := q.hasStarted[topic]
	if isKnown {
		return started, nil
	}
	err := q.tx.SharePartitions(q.group, store.LogKey{Topic: topic}, func(k store.LogKey, row *store.SharePartition) (bool, error) {
		started = k.Topic == topic && row.StartOffset >= 0
		return k.Topic == topic && !started, nil
	})
	q.hasStarted = map[store.TopicID]bool{topic: started} // topics are visited in order, so earlier topics are not needed again
	return started, err
}

// readOffsetReset returns the group's share.auto.offset.reset.
func (q *lagQuery) readOffsetReset() (groupconfig.OffsetReset, error) {
	if q.offsetReset == nil {
		config, err := q.tx.GroupConfig(q.groupID)
		if err != nil {
			return groupconfig.OffsetReset{}, err
		}
		reset, _ := groupconfig.ParseOffsetReset(groupconfig.ShareAutoOffsetReset.Text(config)) // a stored value is valid
		q.offsetReset = &reset
	}
	return *q.offsetReset, nil
}
