package ops

import "github.com/cpnode/cpnode/store"

// This file implements the operations of the switch for a copy, which is a topic that is being migrated from another Kafka cluster
// (migration.go defines it, and its seal). A copy has no registrations, so its topic's row holds one state for all of its
// partitions.

// beginSwitch starts a new attempt to switch the copy. It changes nothing if the copy is already switching or switched.
func (t *migratingTopic) beginSwitch() (decision[*BeginSwitchResponse], error) {
	d := decision[*BeginSwitchResponse]{result: &BeginSwitchResponse{Error: None}}
	switch {
	case t.Reverting || (t.Abandoned && t.Stage == store.StageClassic):
		return rejectSwitch(InvalidRequest, "the topic's migration is being reverted")
	case t.Stage == store.StageClassic:
		t.Stage = store.StageSwitchPending
		t.Attempt++
		d.write = t.put
	}
	return d, nil
}

// overrideSwitch aborts the switch of the whole topic. That is possible only until the last partition is sealed. Until then the
// topic accepts no writes, so no record lies above a seal, and the seals can be removed.
func (t *migratingTopic) overrideSwitch(r *OverrideSwitchRequest) decision[*OverrideSwitchResponse] {
	d := decision[*OverrideSwitchResponse]{result: &OverrideSwitchResponse{Error: None}}
	switch {
	case r.SealOffset != store.NoSwitch:
		d.result = rejectOverride(InvalidRequest, "seal_offset: the switch of a copy can only be aborted; set it to -1")
	case t.Sealed() || t.Abandoned:
		d.result = rejectOverride(InvalidRequest, "the topic no longer follows its source; run cpnode migrate revert")
	case t.Stage == store.StageSwitchPending && !r.DryRun:
		d.write = t.abortSwitch
	}
	return d
}

// abortSwitch returns the topic to the state CLASSIC, and removes the seals of its partitions.
func (t *migratingTopic) abortSwitch(tx *store.WriteTx) error {
	sealed, err := t.matchingLogs(&tx.ReadTx, func(l *store.Log) bool { return copyOf(l).Seal != store.Absent })
	if err != nil {
		return err
	}
	t.Stage = store.StageClassic
	t.SealedLogs = 0
	if err := t.put(tx); err != nil {
		return err
	}
	return each(sealed, func(l keyedLog) error {
		return l.updateCopy(tx, func(c *store.LogCopy) { c.Seal = store.Absent })
	})
}

// commitSeal seals one partition of the copy at its high watermark. The attempt number takes the role of the leader epoch, and
// fences seals from an aborted switch.
func (t *migratingTopic) commitSeal(tx *store.ReadTx, r *CommitSeal) (decision[CommittedSeal], error) {
	d := decision[CommittedSeal]{result: CommittedSeal{r.TopicID, r.Partition, None}}
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tx.LiveLog(key)
	switch seal := copyOf(&l).Seal; {
	case err != nil || !ok:
		d.result.Error = UnknownTopicOrPartition
	case r.LeaderEpoch < t.Attempt:
		d.result.Error = FencedLeaderEpoch
	case r.LeaderEpoch > t.Attempt:
		d.result.Error = NotController
	case seal != store.Absent && seal == r.DisklessStartOffset: // a retry
	case t.Stage != store.StageSwitchPending || t.Reverting || (t.StopCause != "" && !t.Abandoned):
		d.result.Error = InvalidRequest
	case r.DisklessStartOffset != l.HighWatermark || l.HasOpenTransactions():
		// The seal must be exactly the end of the copied records. An open transaction could never end, since its marker would be
		// written at the source.
		d.result.Error = InvalidRequest
	default:
		d.write = func(tx *store.WriteTx) error { return t.seal(tx, keyedLog{key, l}) }
	}
	return d, err
}

// seal records the seal of one log. With the last log, the whole topic becomes sealed and starts to accept writes.
func (t *migratingTopic) seal(tx *store.WriteTx, l keyedLog) error {
	if err := l.updateCopy(tx, func(c *store.LogCopy) { c.Seal = l.HighWatermark }); err != nil {
		return err
	}
	t.SealedLogs++
	if t.SealedLogs < t.row.Logs {
		// Bypass put, so that the version stays: the count is not visible to clients.
		t.row.Migration = &t.Migration
		return tx.PutTopic(t.id, t.row)
	}
	t.Stage = store.StagePrefixWaitingForUpload
	t.SealedLogs = 0
	t.SealedAtIndex = tx.EntryIndex()
	return t.put(tx)
}

// commitPrefix sets the phase flag of the whole sealed topic, whichever partition the request names.
func (t *migratingTopic) commitPrefix(r *CommitPrefix) decision[CommittedPrefix] {
	d := decision[CommittedPrefix]{result: CommittedPrefix{r.TopicID, r.Partition, None}}
	switch {
	case !t.Sealed():
		d.result.Error = InvalidRequest
	case t.Stage == store.StagePrefixWaitingForUpload:
		t.Stage = store.StagePrefixInRemoteStorage
		d.write = t.put
	}
	return d
}
