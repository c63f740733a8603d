package datadir

import "github.com/cpnode/cpnode/store"

// A reader that was at the end of a log moves to the end of the log's gap. Kafka's tools and autoscalers calculate a lag as the end offset
// minus the committed offset, and some clients commit only after a record, so the gap would otherwise look like a backlog.

// moveTable moves the Iceberg table of a partition across the gap, if the table had all earlier offsets.
func moveTable(tx *store.WriteTx, key store.LogKey, gap store.OffsetGap) error {
	id, exists, err := tx.TableOfTopic(key.Topic)
	if err != nil || !exists {
		return err
	}
	// Before its first commit, a table would count the offsets below its position as deleted.
	if table, _, err := tx.Table(id); err != nil || table.Version == 0 {
		return err
	}
	offset, err := tx.TableOffset(id, key.Partition)
	if err != nil || offset.Next != gap.From {
		return err
	}
	offset.Next = gap.To
	return tx.PutTableOffset(id, key.Partition, offset)
}

// restoredEnds has the end offset that each log had before the restore appended its gap. It is empty for a read-only restore.
type restoredEnds map[store.LogKey]int64

// moveGroups moves the offsets of consumer groups and share groups across the gaps, starting at the group ID from. It visits about
// rowsPerStep offsets, and returns the next group ID or nil.
func (e restoredEnds) moveGroups(tx *store.WriteTx, from string) (next *string, err error) {
	var ids []string
	var rows []store.Group
	err = tx.Groups(from, func(id string, g *store.Group) (bool, error) {
		ids = append(ids, id)
		rows = append(rows, *g)
		return len(ids) <= rowsPerStep, nil
	})
	for i, visited := 0, 0; i < len(ids) && err == nil; i++ {
		if visited >= rowsPerStep {
			return &ids[i], nil
		}
		move := e.moveCommittedOffsets
		if rows[i].Share {
			move = e.moveShareOffsets
		}
		var offsets int
		offsets, err = move(tx, rows[i].ID)
		visited += 1 + offsets
	}
	return nil, err
}

// moveCommittedOffsets moves the offsets of a consumer group, and returns how many offsets the group has.
func (e restoredEnds) moveCommittedOffsets(tx *store.WriteTx, group uint64) (int, error) {
	var keys []store.LogKey
	var rows []store.GroupOffset
	err := tx.GroupOffsets(group, store.LogKey{}, func(key store.LogKey, o *store.GroupOffset) (bool, error) {
		keys = append(keys, key)
		rows = append(rows, *o)
		return true, nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		var end *store.EpochStart
		if end, err = e.endOfGapAt(&tx.ReadTx, keys[i], rows[i].Offset); end == nil {
			continue
		}
		rows[i].Offset = end.StartOffset
		// A client compares the offset with the end of the committed epoch. With the old epoch, the client would detect a truncation.
		if rows[i].LeaderEpoch >= 0 {
			rows[i].LeaderEpoch = end.Epoch
		}
		err = tx.PutGroupOffset(group, keys[i], rows[i])
	}
	return len(keys), err
}

// moveShareOffsets moves the start offsets of a share group, and returns how many start offsets the group has.
func (e restoredEnds) moveShareOffsets(tx *store.WriteTx, group uint64) (int, error) {
	var keys []store.LogKey
	var rows []store.SharePartition
	err := tx.SharePartitions(group, store.LogKey{}, func(key store.LogKey, p *store.SharePartition) (bool, error) {
		keys = append(keys, key)
		rows = append(rows, *p)
		rows[len(rows)-1].Runs = nil // a row that moves has no records left, and the other rows are not written
		return true, nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		var end *store.EpochStart
		if end, err = e.endOfGapAt(&tx.ReadTx, keys[i], rows[i].StartOffset); end == nil {
			continue
		}
		rows[i].StartOffset = end.StartOffset
		err = tx.PutSharePartition(group, keys[i], rows[i])
	}
	return len(keys), err
}

// endOfGapAt returns the epoch that follows the latest gap of a log, if offset was at the end of the restored log, and otherwise nil. If
// the restored log already ended with a gap, every offset in that gap was at the end. The result is also nil during a migration, which
// compares the offsets of groups with the offsets at the source.
func (e restoredEnds) endOfGapAt(tx *store.ReadTx, key store.LogKey, offset int64) (*store.EpochStart, error) {
	l, _, err := tx.Log(key)
	latest := l.LeaderEpochs().Latest()
	gap, _ := l.LeaderEpochs().GapOf(latest.Epoch)
	restoredEnd, hasNewGap := e[key]
	if !hasNewGap {
		restoredEnd = gap.To
	}
	wasAtEnd := gap.From < gap.To && gap.From <= offset && offset <= restoredEnd
	if err != nil || !wasAtEnd {
		return nil, err
	}
	if topic, _, err := tx.Topic(key.Topic); err != nil || topic.Migration != nil {
		return nil, err
	}
	return &latest, nil
}
