package segmentlog

import switchover "github.com/cpnode/cpnode/switch"

// epochs is the leader epoch cache, in ascending order of both epoch and start offset. An epoch is added with its first
// record. The slice is never modified in place, so readers may keep it.
type epochs []switchover.EpochStart

// withBatch returns the cache after a batch of the given epoch is appended at offset start. It returns ErrInvalidBatch if
// the epoch is lower than the last one.
func (e epochs) withBatch(epoch int32, start int64) (epochs, error) {
	last := len(e) - 1
	switch {
	case last >= 0 && e[last].Epoch == epoch:
		return e, nil
	case last >= 0 && e[last].Epoch > epoch:
		return nil, invalidBatchError("leader epoch %d at offset %d, after records of epoch %d", epoch, start, e[last].Epoch)
	}
	return append(e[:len(e):len(e)], switchover.EpochStart{Epoch: epoch, Start: start}), nil
}

// before returns the entries that start below offset, which are those that survive a truncation to offset.
func (e epochs) before(offset int64) epochs {
	for len(e) > 0 && e[len(e)-1].Start >= offset {
		e = e[:len(e)-1]
	}
	return e
}

// within returns the entries for the offsets [start, end). The epoch that contains start is changed to begin there.
func (e epochs) within(start, end int64) epochs { return e.from(start).before(end) }

// from returns the entries for offset and later. The epoch that contains offset is changed to begin there.
func (e epochs) from(offset int64) epochs {
	for len(e) > 1 && e[1].Start <= offset {
		e = e[1:]
	}
	if len(e) == 0 || e[0].Start >= offset {
		return e
	}
	return append(epochs{{Epoch: e[0].Epoch, Start: offset}}, e[1:]...)
}

// endOf implements Log.EndOfEpoch for a log that ends at end. For an epoch below all entries, it returns that epoch and the
// start of the first entry, because a follower with that epoch shares no later record with this log.
func (e epochs) endOf(epoch int32, end int64) (int32, int64) {
	if len(e) == 0 || epoch > e[len(e)-1].Epoch {
		return -1, -1
	}
	found := epoch
	for _, entry := range e {
		if entry.Epoch > epoch {
			return found, entry.Start
		}
		found = entry.Epoch
	}
	return found, end
}
