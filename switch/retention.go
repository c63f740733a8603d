package switchover

import "github.com/cpnode/cpnode/ops"

// SetLogStart says that no tier holds anything below offset any more. The leader calls it after
// retention or a delete of records. Local segments wholly below the offset are deleted, and a
// consolidated log that ends below it continues there. A lower offset changes nothing.
func (g *Gate) SetLogStart(ref ops.LogRef, offset int64) error {
	return g.alone(ref, func(p *partition) error {
		switch {
		case offset <= p.log.LogStartOffset():
			return nil
		case p.reg.State.Diskless() && offset > p.log.EndOffset():
			// What consolidation would copy next has expired.
			before := []EpochStart{{Epoch: p.reg.consolidationEpoch(), Start: max(p.reg.Seal(), 0)}}
			return p.log.RestartAt(offset, offset, before)
		}
		if err := p.log.SetLogStart(offset); err != nil {
			return err
		}
		return p.log.DeleteBelow(offset)
	})
}

// DropTiered deletes the local segments of a diskless partition that this broker's metadata
// lists in remote storage, and that lie wholly below offset. From then on they are read there.
// While nothing is copied to remote storage, all stay.
func (g *Gate) DropTiered(ref ops.LogRef, offset int64) error {
	highest := g.deps.Remote.HighestOffset(ref)
	copying := g.deps.Remote.Copying(ref)
	return g.alone(ref, func(p *partition) error {
		if !p.reg.State.Diskless() || p.keepsPrefix(copying) {
			return nil // the local copies of a prefix may be the only ones
		}
		return p.log.DeleteBelow(min(offset, highest+1))
	})
}
