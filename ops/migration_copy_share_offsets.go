package ops

import "github.com/cpnode/cpnode/store"

// The start offsets of a share group are copied by the rules of committed offsets. But a row never starts beyond the end of
// the copy: after a forced switch the offsets there belong to new records.

func (p *partitionCopy) decideShares() (result change[GroupLocation], err error) {
	code, err := (&PutGroupRequest{Type: ShareGroupType}).checkType(p.tx, &p.group)
	if err != nil || code != None {
		return p.ofOtherType(), err
	}
	var rows []shareRow
	behind := false
	err = p.eachCopy(func(k store.LogKey, l *store.Log, o *CopiedOffset) error {
		old, exists, err := p.tx.SharePartition(p.group.ID, k)
		old.Runs = append(store.ShareRuns(nil), old.Runs...) // they would not outlive a write
		row := p.nextShare(old, exists, l, o.Offset)
		lags := row.Following && row.StartOffset < o.Offset && copyOf(l).Seal == store.Absent
		behind = behind || lags
		row.Following = row.Following && (lags || !p.moves(k))
		p.count(row.Following)
		if !exists || row.StartOffset != old.StartOffset || row.Source != old.Source || row.Following != old.Following {
			rows = append(rows, shareRow{SharePartition: row, log: k})
		}
		return err
	})
	result.answer = p.location()
	result.answer.Behind = behind
	result.answer.Moved = result.answer.Moved && !behind
	if len(rows) > 0 {
		result.write = func(tx *store.WriteTx) error { return p.putShares(tx, rows) }
	}
	return result, err
}

// nextShare returns a row without a holder epoch if it starts anew.
func (p *partitionCopy) nextShare(old store.SharePartition, exists bool, l *store.Log, atSource int64) store.SharePartition {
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
	follows, known := p.reconcile(position{old.StartOffset, old.AdvancedAt, old.Source}, l, atSource)
	if follows {
		return copied
	}
	old.Source = known
	return old
}

func (p *partitionCopy) putShares(tx *store.WriteTx, rows []shareRow) error {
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
