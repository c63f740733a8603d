package switchover

import "github.com/cpnode/cpnode/ops"

// SetLogStart raises the log start offset, below which no tier holds records any more. The leader calls it after retention
// or DeleteRecords. It deletes the local segments that lie entirely below offset. A consolidated log that ends below offset
// restarts there. An offset at or below the current log start offset changes nothing.
func (g *Gate) SetLogStart(ref ops.LogRef, offset int64) error {
	return g.withExclusiveLock(ref, func(p *partition) error {
		switch {
		case offset <= p.log.LogStartOffset():
			return nil
		case p.reg.State.Diskless() && offset > p.log.EndOffset():
			// The records that consolidation would copy next have expired, so the log skips them.
			before := []EpochStart{{Epoch: p.reg.consolidationEpoch(), Start: max(p.reg.Seal(), 0)}}
			return p.log.RestartAt(offset, offset, before)
		}
		if err := p.log.SetLogStart(offset); err != nil {
			return err
		}
		return p.log.DeleteBelow(offset)
	})
}

// DropTiered applies local retention to a diskless partition. It deletes the local segments that lie entirely below offset
// and that this broker's metadata lists in remote storage. Their records are then read from remote storage. It deletes
// nothing while copying to remote storage is disabled.
func (g *Gate) DropTiered(ref ops.LogRef, offset int64) error {
	highest := g.deps.Remote.HighestOffset(ref)
	copying := g.deps.Remote.Copying(ref)
	return g.withExclusiveLock(ref, func(p *partition) error {
		if !p.reg.State.Diskless() || p.mustKeepPrefix(copying) {
			return nil // the local copies of a prefix may be the only ones
		}
		return p.log.DeleteBelow(min(offset, highest+1))
	})
}
