package ops

import "github.com/cpnode/cpnode/store"

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. A partition's seal is the offset
// from which this cluster assigns offsets in place of the source. See migration.go.

// The start offsets of a share group are copied by the same rules as committed offsets, with one addition. A row never starts
// beyond the end of the copy, because after a forced switch the offsets there belong to new records.

// decideShares returns the decision for a share group. A partition cannot move while the copy has not reached the source's start
// offset.
func (p *groupCopy) decideShares() (d decision[GroupLocation], err error) {
	code, err := (&PutGroupRequest{Type: ShareGroupType}).checkType(p.tx, &p.group)
	if err != nil || code != None {
		return p.typeConflict(), err
	}
	var rows []shareRow
	behind := false
	err = p.eachMigratingOffset(func(k store.LogKey, l *store.Log, o *CopiedOffset) error {
		old, exists, err := p.tx.SharePartition(p.group.ID, k)
		old.Runs = append(store.ShareRuns(nil), old.Runs...) // copy them, since the store's bytes do not outlive a write
		row := p.nextShare(old, exists, l, o.Offset)
		// A partition lags if the source's start offset lies beyond the row's, and more records can still be copied. It then keeps
		// following the source, even if the request moves it.
		lags := row.Following && row.StartOffset < o.Offset && copyOf(l).Seal == store.Absent
		behind = behind || lags
		row.Following = row.Following && (lags || !p.movesPartition(k))
		p.countPartition(row.Following)
		if !exists || row.StartOffset != old.StartOffset || row.Source != old.Source || row.Following != old.Following {
			rows = append(rows, shareRow{SharePartition: row, log: k})
		}
		return err
	})
	d.result = p.location()
	d.result.Behind = behind
	d.result.Moved = d.result.Moved && !behind
	if len(rows) > 0 {
		d.write = func(tx *store.WriteTx) error { return p.putShares(tx, rows) }
	}
	return d, err
}

// nextShare returns the row that a share partition should have, given its stored row old and the source's start offset. A row
// that starts anew has no holder epoch yet; putShares assigns one.
func (p *groupCopy) nextShare(old store.SharePartition, exists bool, l *store.Log, atSource int64) store.SharePartition {
	end := l.HighWatermark
	if seal := copyOf(l).Seal; seal != store.Absent {
		end = seal
	}
	copied := store.SharePartition{StartOffset: min(atSource, end), Source: justCopied(atSource), Following: true}
	if !exists || old.StartOffset < 0 || old.Following {
		return copied
	}
	if !old.Source.Tracked {
		old.Source = neverCopied()
	}
	follows, known := p.reconcile(movedPosition{old.StartOffset, old.AdvancedAt, old.Source}, l, atSource)
	if follows {
		return copied
	}
	old.Source = known
	return old
}

// putShares stores the rows. It first creates the share group, or turns an unused group into one.
func (p *groupCopy) putShares(tx *store.WriteTx, rows []shareRow) error {
	g := p.group
	if !g.Share {
		// The new epoch fences a coordinator that has loaded the group while it had no type.
		g.Epoch = tx.NextGroupEpoch()
		g.BrokerID = noBroker
		g.BrokerEpoch = -1
		if g.ID == 0 {
			g.ID = uint64(g.Epoch)
		}
		g.Share = true
		g.ProtocolType = ShareGroupType
		g.Sequence = 1
		g.EmptySince = p.nowMs
		if err := tx.PutGroup(p.GroupID, g); err != nil {
			return err
		}
	}
	return each(rows, func(row shareRow) error {
		start := row.StartOffset
		row.group = g.ID
		if row.HolderEpoch == 0 {
			row.HolderEpoch = tx.NextGroupEpoch()
			row.StartOffset = -1
		}
		return row.put(tx, start, p.nowMs)
	})
}
