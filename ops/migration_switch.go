package ops

import "github.com/cpnode/cpnode/store"

// What the operations of the switch do to a copy. It has no registrations, so its topic's row holds the state.

func (t *migratingTopic) beginSwitch() (change[*BeginSwitchResponse], error) {
	begun := change[*BeginSwitchResponse]{answer: &BeginSwitchResponse{Error: None}}
	switch {
	case t.Reverting || (t.Abandoned && t.Stage == store.StageClassic):
		return notBegun(InvalidRequest, "the topic is being given back to its source")
	case t.Stage == store.StageClassic:
		t.Stage = store.StageSwitchPending
		t.Attempt++
		begun.write = t.put
	}
	return begun, nil
}

// overrideSwitch aborts the switch of the whole topic. No record was written above a seal yet, so the seals can go.
func (t *migratingTopic) overrideSwitch(r *OverrideSwitchRequest) change[*OverrideSwitchResponse] {
	result := change[*OverrideSwitchResponse]{answer: &OverrideSwitchResponse{Error: None}}
	switch {
	case r.SealOffset != store.NoSwitch:
		result.answer = refused(InvalidRequest, "seal_offset: the switch of a copy can only be aborted; set it to -1")
	case t.Sealed() || t.Abandoned:
		result.answer = refused(InvalidRequest, "the copy has left its source; run cpnode migrate revert")
	case t.Stage == store.StageSwitchPending && !r.DryRun:
		result.write = t.abortSwitch
	}
	return result
}

func (t *migratingTopic) abortSwitch(tx *store.WriteTx) error {
	sealed, err := t.logs(&tx.ReadTx, func(l *store.Log) bool { return copyOf(l).Seal != store.Absent })
	if err != nil {
		return err
	}
	t.Stage = store.StageClassic
	t.SealedLogs = 0
	if err := t.put(tx); err != nil {
		return err
	}
	return each(sealed, func(l keyedLog) error {
		return l.changeCopy(tx, func(c *store.LogCopy) { c.Seal = store.Absent })
	})
}

func (t *migratingTopic) commitSeal(tx *store.ReadTx, r *CommitSeal) (change[CommittedSeal], error) {
	result := change[CommittedSeal]{answer: CommittedSeal{r.TopicID, r.Partition, None}}
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tx.LiveLog(key)
	switch seal := copyOf(&l).Seal; {
	case err != nil || !ok:
		result.answer.Error = UnknownTopicOrPartition
	case r.LeaderEpoch < t.Attempt:
		result.answer.Error = FencedLeaderEpoch
	case r.LeaderEpoch > t.Attempt:
		result.answer.Error = NotController
	case seal != store.Absent && seal == r.DisklessStartOffset:
	case t.Stage != store.StageSwitchPending || t.Reverting || (t.StopCause != "" && !t.Abandoned):
		result.answer.Error = InvalidRequest
	case r.DisklessStartOffset != l.HighWatermark || l.HasOpenTransactions():
		result.answer.Error = InvalidRequest
	default:
		result.write = func(tx *store.WriteTx) error { return t.seal(tx, keyedLog{key, l}) }
	}
	return result, err
}

func (t *migratingTopic) seal(tx *store.WriteTx, l keyedLog) error {
	if err := l.changeCopy(tx, func(c *store.LogCopy) { c.Seal = l.HighWatermark }); err != nil {
		return err
	}
	t.SealedLogs++
	if t.SealedLogs < t.row.Logs {
		t.row.Migration = &t.Migration // the version stays, since nobody is shown the count
		return tx.PutTopic(t.id, t.row)
	}
	t.Stage = store.StagePrefixWaitingForUpload
	t.SealedLogs = 0
	t.SealedAtIndex = tx.EntryIndex()
	return t.put(tx)
}

// commitPrefix sets the flag of the whole topic, whichever partition is named.
func (t *migratingTopic) commitPrefix(r *CommitPrefix) change[CommittedPrefix] {
	result := change[CommittedPrefix]{answer: CommittedPrefix{r.TopicID, r.Partition, None}}
	switch {
	case !t.Sealed():
		result.answer.Error = InvalidRequest
	case t.Stage == store.StagePrefixWaitingForUpload:
		t.Stage = store.StagePrefixInRemoteStorage
		result.write = t.put
	}
	return result
}
