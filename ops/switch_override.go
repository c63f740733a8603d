package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The phase flag
// records that all records below it are in tiered storage. See PartitionState.

// OverrideSwitchRequest lets an operator override the switch of a topic with origin classic and `diskless.enable`. If the
// topic allows unclean election, only -1 is accepted. By `seal_offset`:
//
//   - >= 0: Seals at an offset between the start and end of the leader's log, without involving the leader. An existing
//     seal can only be lowered, and not at all once the phase flag is set. The diskless log starts at the seal; its high
//     watermark does not change.
//   - -1: Aborts the switch of an unsealed partition, with a new leader epoch. Aborting the last partition resets
//     `diskless.enable` to false.
//   - -2: Restarts the switch of an unsealed partition, also with a new leader epoch.
//
// `dry_run` reports the classic records that would be lost. `clear_producer_states` removes the producer state of the seal.
//
// `remote_cleaned` confirms that remote storage lists only records of this log, so that pruning resumes.
// Send it with `seal_offset` -1 or the current seal, which does not change. It applies to any log, including those of
// topics created as diskless.
type OverrideSwitchRequest struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	SealOffset          int64         `json:"seal_offset" doc:">= 0 seals there, -1 aborts the switch, -2 arms it (again)."`
	LogStartOffset      int64         `json:"log_start_offset" doc:"Log start offset of the leader's classic log; the seal must be between it and the log end offset."`
	LogEndOffset        int64         `json:"log_end_offset" doc:"Log end offset of the leader's classic log."`
	ClearProducerStates bool          `json:"clear_producer_states" default:"false" doc:"Clear the producer states recorded by an earlier seal."`
	DryRun              bool          `json:"dry_run" default:"false" doc:"Dry run: report what would happen."`
	RemoteCleaned       bool          `json:"remote_cleaned,omitzero" default:"false" doc:"Confirms that remote storage now contains only the log's own records, so pruning may resume. The seal is unchanged: seal_offset must be -1 or the seal. Valid for any log, including topics created as diskless."`
}

// OverrideSwitchResponse is the result of the override or, for a dry run, what it would be.
type OverrideSwitchResponse struct {
	Error      Code          `json:"error"`
	Message    string        `json:"message,omitzero" doc:"Human-readable error message."`
	Unreadable []OffsetRange `json:"unreadable,omitzero" doc:"For a dry run: the classic records that would become unreadable."`
}

// OffsetRange is the half-open range of offsets [From, To).
type OffsetRange struct {
	From int64 `json:"from_offset"`
	To   int64 `json:"to_offset"`
}

// WithoutMessage returns a copy of the response without its human-readable text, which traces do not record.
func (r *OverrideSwitchResponse) WithoutMessage() any {
	return &OverrideSwitchResponse{Error: r.Error, Unreadable: r.Unreadable}
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*OverrideSwitchRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none for a dry run.
func (r *OverrideSwitchRequest) Begin(s Settings) Steps {
	steps := stepsForRequest(r)
	steps.guard = func(tx *store.ReadTx) error {
		// The leader is about to record a rollback (DoubtTiers), which would invalidate a confirmation that is logged before it.
		if r.RemoteCleaned && s.TierDoubt.Index > tx.Meta().Doubt.Index {
			return Errorf(NoLeader, "the leader has not recorded the state rollback yet; try again shortly")
		}
		return nil
	}
	return steps
}

// decide dispatches to the three kinds of override: confirming that remote storage was cleaned, aborting the switch of a migrated
// topic, and changing the seal of a registered partition.
func (r *OverrideSwitchRequest) decide(tx *store.ReadTx, _ int64) (decision[*OverrideSwitchResponse], error) {
	if r.RemoteCleaned {
		return r.decideCleaned(tx)
	}
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return decision[*OverrideSwitchResponse]{}, err
	case t != nil:
		return t.overrideSwitch(r), nil
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	if err != nil {
		return decision[*OverrideSwitchResponse]{}, err
	}
	response := r.check(&p)
	if response.Error != None || r.DryRun {
		return decision[*OverrideSwitchResponse]{result: response}, nil
	}
	producers, err := tx.SealProducers(p.key)
	if err != nil {
		return decision[*OverrideSwitchResponse]{}, err
	}
	if !r.ClearProducerStates {
		producers = nil
	}
	reg, changes := r.applyTo(p.reg)
	if !changes && len(producers) == 0 {
		return decision[*OverrideSwitchResponse]{result: response}, nil
	}
	return decision[*OverrideSwitchResponse]{response, func(tx *store.WriteTx) error { return r.write(tx, &p, reg, producers) }}, nil
}

// decideCleaned handles remote_cleaned. It lifts the block on pruning the diskless log, and clears the record of an unclean election
// (Registration.TwoLineages), which keeps a classic partition from being switched.
func (r *OverrideSwitchRequest) decideCleaned(tx *store.ReadTx) (none decision[*OverrideSwitchResponse], err error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tx.LiveLog(key)
	if err != nil {
		return none, err
	}
	reg, registered, err := tx.Registration(key)
	if err != nil {
		return none, err
	}
	response := &OverrideSwitchResponse{Error: None}
	switch {
	case !ok && !reg.TwoLineages:
		response = rejectOverride(UnknownTopicOrPartition, "the partition has neither a diskless log nor an unclean election")
	case r.SealOffset != store.NoSwitch && !(registered && r.SealOffset == reg.ClassicToDisklessStartOffset):
		response = rejectOverride(InvalidRequest, "seal_offset: the seal cannot be changed with remote_cleaned; set it to -1")
	case r.ClearProducerStates:
		response = rejectOverride(InvalidRequest, "clear_producer_states: cannot be combined with remote_cleaned; send separate requests")
	}
	if response.Error != None || r.DryRun {
		return decision[*OverrideSwitchResponse]{result: response}, nil
	}
	var hold pruneHold
	if ok {
		hold, err = pruneHoldOf(tx, key, &l, store.TierDoubt{})
	}
	if err != nil || (!hold.blocked && !reg.TwoLineages) {
		return decision[*OverrideSwitchResponse]{result: response}, err
	}
	return decision[*OverrideSwitchResponse]{response, func(tx *store.WriteTx) error {
		if hold.blocked {
			// The confirmation covers the rollbacks recorded so far. A later one has a higher index, and blocks the log again.
			l.RemoteCleaned = tx.Meta().Doubt.Index + 1
			if err := tx.PutLog(key, l); err != nil || !reg.TwoLineages {
				return err
			}
		}
		cleaned := reg
		cleaned.TwoLineages = false
		return (&partition{key: key, reg: reg}).put(tx, cleaned, false)
	}}, nil
}

// rejectOverride returns a response with an error code and a formatted message.
func rejectOverride(code Code, format string, args ...any) *OverrideSwitchResponse {
	return &OverrideSwitchResponse{Error: code, Message: fmt.Sprintf(format, args...)}
}

// check returns the response to an override of the seal. Its error is None if the override is allowed.
func (r *OverrideSwitchRequest) check(p *partition) *OverrideSwitchResponse {
	old := p.reg.ClassicToDisklessStartOffset
	switch {
	case p.lookupError != None:
		return rejectOverride(p.lookupError, "there is no such partition")
	case p.topic.Origin != store.OriginClassic:
		return rejectOverride(InvalidRequest, "the topic was created as a diskless topic")
	case !topicconfig.DisklessEnable.Of(p.topic.Config):
		return rejectOverride(InvalidRequest, "the topic is not in a switch: diskless.enable is not true")
	case topicconfig.UncleanLeaderElection.Of(p.topic.Config) && r.SealOffset != store.NoSwitch:
		// Aborting the switch is still allowed, because it puts no records at risk.
		return rejectOverride(InvalidRequest, "the topic allows unclean election, which could lose the prefix")
	case r.SealOffset < store.SwitchPending:
		return rejectOverride(InvalidRequest, "seal_offset: must be an offset, -1 or -2")
	case r.SealOffset < 0 && old >= 0:
		return rejectOverride(InvalidRequest, "the partition is sealed at %d; a seal can only be moved down", old)
	case r.SealOffset < 0:
		return &OverrideSwitchResponse{Error: None}
	case p.reg.ClassicPrefixInRemoteStorage:
		return rejectOverride(InvalidRequest, "the prefix below %d is in remote storage, where it stays", old)
	case r.LogStartOffset < 0 || r.SealOffset < r.LogStartOffset || r.SealOffset > r.LogEndOffset:
		return rejectOverride(InvalidRequest, "seal_offset: must be between log_start_offset and log_end_offset")
	case old >= 0 && r.SealOffset > old:
		// The offsets from the old seal on belong to the diskless log.
		return rejectOverride(InvalidRequest, "the partition is sealed at %d; a seal can only be moved down", old)
	}
	response := &OverrideSwitchResponse{Error: None}
	if r.DryRun {
		response.Unreadable = r.unreadableRange(old)
	}
	return response
}

// unreadableRange returns the classic records that the requested seal would hide. They reach from that seal to the end of the
// classic log, or to the old seal if that is lower.
func (r *OverrideSwitchRequest) unreadableRange(old int64) []OffsetRange {
	end := r.LogEndOffset
	if old >= 0 {
		end = min(end, old)
	}
	if r.SealOffset >= end {
		return nil
	}
	return []OffsetRange{{r.SealOffset, end}}
}

// applyTo returns reg with the requested seal, and reports whether it must be written. Restarting a pending switch counts as a
// change, because the new leader epoch makes the brokers start over.
func (r *OverrideSwitchRequest) applyTo(reg store.Registration) (store.Registration, bool) {
	asked := r.SealOffset
	old := reg.ClassicToDisklessStartOffset
	if asked == old {
		return reg, asked == store.SwitchPending
	}
	if asked >= 0 && old < 0 {
		reg.DisklessLeaderEpoch = reg.LeaderEpoch
	}
	reg.ClassicToDisklessStartOffset = asked
	// This marks the seal as an operator's, so a retry of the leader's own commit-seal does not match it.
	reg.SealedBy = noBroker
	return reg, true
}

// write stores the changed registration. For a seal, it also removes the producer states in forget and moves the start of the
// diskless log. Without a seal, it raises the leader epoch, and resets diskless.enable if no partition is switching any more.
func (r *OverrideSwitchRequest) write(tx *store.WriteTx, p *partition, reg store.Registration, forget []store.SealProducer) error {
	sealed := reg.ClassicToDisklessStartOffset >= 0
	if err := p.put(tx, reg, !sealed); err != nil {
		return err
	}
	if !sealed {
		return leaveSwitch(tx, r.TopicID)
	}
	if err := forgetSealProducers(tx, p.key, forget); err != nil {
		return err
	}
	return r.writeLog(tx, p.key)
}

// writeLog makes the diskless log start at the seal, and creates it if necessary. An existing log keeps its high watermark.
func (r *OverrideSwitchRequest) writeLog(tx *store.WriteTx, key store.LogKey) error {
	l, exists, err := tx.Log(key)
	if err != nil {
		return err
	}
	if !exists {
		return tx.CreateLog(key, store.NewLog(r.LogStartOffset, r.SealOffset))
	}
	l.DisklessStartOffset = r.SealOffset
	// More classic records may lie above the seal now, so an earlier confirmation that remote storage is clean no longer holds.
	l.RemoteCleaned = 0
	return tx.PutLog(key, l)
}

// forgetSealProducers removes the producer states that were recorded with a seal, both from the seal and from the diskless log.
func forgetSealProducers(tx *store.WriteTx, key store.LogKey, producers []store.SealProducer) error {
	if len(producers) == 0 {
		return nil
	}
	l, _, err := tx.Log(key)
	if err != nil {
		return err
	}
	for _, p := range producers {
		if err := tx.DropProducer(l.ID, p.ProducerID); err != nil {
			return err
		}
	}
	return tx.PutSealProducers(key, nil)
}

// leaveSwitch sets diskless.enable to false if all partitions of the topic are in the state CLASSIC.
func leaveSwitch(tx *store.WriteTx, id store.TopicID) error {
	switched := false
	err := eachPartition(&tx.ReadTx, id, func(p *partition) bool {
		switched = p.state() != StateClassic
		return !switched
	})
	if err != nil || switched {
		return err
	}
	return setConfig(tx, id, topicconfig.DisklessEnable.Name, "false")
}
