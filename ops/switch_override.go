package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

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
// `remote_cleaned` (feature level 3) confirms that remote storage lists only records of this log, so that pruning resumes.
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

// OverrideSwitchResponse says what was done, or would be.
type OverrideSwitchResponse struct {
	Error      Code          `json:"error"`
	Message    string        `json:"message,omitzero" doc:"Human-readable error message."`
	Unreadable []OffsetRange `json:"unreadable,omitzero" doc:"For a dry run: the classic records that would become unreadable."`
}

// OffsetRange is the offsets [From, To).
type OffsetRange struct {
	From int64 `json:"from_offset"`
	To   int64 `json:"to_offset"`
}

// WithoutMessage is the answer as a trace has it.
func (r *OverrideSwitchResponse) WithoutMessage() any {
	return &OverrideSwitchResponse{Error: r.Error, Unreadable: r.Unreadable}
}

// Validate has nothing to check beyond the fields' bounds.
func (*OverrideSwitchRequest) Validate(Limits) error { return nil }

// Begin logs one entry, or none for a dry run.
func (r *OverrideSwitchRequest) Begin(s Settings) Steps {
	steps := logWhole(r)
	steps.guard = func(tx *store.ReadTx) error {
		if r.RemoteCleaned && knowsTiers(tx) && s.TierDoubt.Index > tx.Meta().Doubt.Index { // what comes would undo it
			return Errorf(NoLeader, "the leader has not recorded the state rollback yet; try again shortly")
		}
		return needsLevel(tx, TiersLevel, "remote_cleaned", r.RemoteCleaned)
	}
	return steps
}

func (r *OverrideSwitchRequest) decide(tx *store.ReadTx, _ int64) (change[*OverrideSwitchResponse], error) {
	if r.RemoteCleaned {
		return r.decideCleaned(tx)
	}
	switch t, err := findMigrating(tx, r.TopicID); {
	case err != nil:
		return change[*OverrideSwitchResponse]{}, err
	case t != nil:
		return t.overrideSwitch(r), nil
	}
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	if err != nil {
		return change[*OverrideSwitchResponse]{}, err
	}
	answer := r.check(&p)
	if answer.Error != None || r.DryRun {
		return change[*OverrideSwitchResponse]{answer: answer}, nil
	}
	producers, err := tx.SealProducers(p.key)
	if err != nil {
		return change[*OverrideSwitchResponse]{}, err
	}
	if !r.ClearProducerStates {
		producers = nil
	}
	reg, changes := r.altered(p.reg)
	if !changes && len(producers) == 0 {
		return change[*OverrideSwitchResponse]{answer: answer}, nil
	}
	return change[*OverrideSwitchResponse]{answer, func(tx *store.WriteTx) error { return r.write(tx, &p, reg, producers) }}, nil
}

// decideCleaned lets a log be pruned again, and a classic one be switched, where something
// keeps it from that.
func (r *OverrideSwitchRequest) decideCleaned(tx *store.ReadTx) (none change[*OverrideSwitchResponse], err error) {
	key := store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	l, ok, err := tx.LiveLog(key)
	if err != nil {
		return none, err
	}
	reg, registered, err := tx.Registration(key)
	if err != nil {
		return none, err
	}
	answer := &OverrideSwitchResponse{Error: None}
	switch {
	case !ok && !reg.TwoLineages:
		answer = refused(UnknownTopicOrPartition, "the partition has neither a diskless log nor an unclean election")
	case r.SealOffset != store.NoSwitch && !(registered && r.SealOffset == reg.ClassicToDisklessStartOffset):
		answer = refused(InvalidRequest, "seal_offset: the seal cannot be changed with remote_cleaned; set it to -1")
	case r.ClearProducerStates:
		answer = refused(InvalidRequest, "clear_producer_states: cannot be combined with remote_cleaned; send separate requests")
	}
	if answer.Error != None || r.DryRun {
		return change[*OverrideSwitchResponse]{answer: answer}, nil
	}
	var kept keeper
	if ok {
		kept, err = keeperOf(tx, key, &l, store.TierDoubt{})
	}
	if err != nil || (!kept.blocked && !reg.TwoLineages) {
		return change[*OverrideSwitchResponse]{answer: answer}, err
	}
	return change[*OverrideSwitchResponse]{answer, func(tx *store.WriteTx) error {
		if kept.blocked {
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

func refused(code Code, format string, args ...any) *OverrideSwitchResponse {
	return &OverrideSwitchResponse{Error: code, Message: fmt.Sprintf(format, args...)}
}

func (r *OverrideSwitchRequest) check(p *partition) *OverrideSwitchResponse {
	old := p.reg.ClassicToDisklessStartOffset
	switch {
	case p.problem != None:
		return refused(p.problem, "there is no such partition")
	case p.topic.Origin != store.OriginClassic:
		return refused(InvalidRequest, "the topic was born diskless")
	case !topicconfig.DisklessEnable.Of(p.topic.Config):
		return refused(InvalidRequest, "the topic is not in a switch: diskless.enable is not true")
	case topicconfig.UncleanLeaderElection.Of(p.topic.Config) && r.SealOffset != store.NoSwitch: // an abort endangers nothing
		return refused(InvalidRequest, "the topic allows unclean election, which could lose the prefix")
	case r.SealOffset < store.SwitchPending:
		return refused(InvalidRequest, "seal_offset: must be an offset, -1 or -2")
	case r.SealOffset < 0 && old >= 0:
		return refused(InvalidRequest, "the partition is sealed at %d; a seal can only be moved down", old)
	case r.SealOffset < 0:
		return &OverrideSwitchResponse{Error: None}
	case p.reg.ClassicPrefixInRemoteStorage:
		return refused(InvalidRequest, "the prefix below %d is in remote storage, where it stays", old)
	case r.LogStartOffset < 0 || r.SealOffset < r.LogStartOffset || r.SealOffset > r.LogEndOffset:
		return refused(InvalidRequest, "seal_offset: must be between log_start_offset and log_end_offset")
	case old >= 0 && r.SealOffset > old:
		return refused(InvalidRequest, "the partition is sealed at %d; a seal can only be moved down", old)
	}
	answer := &OverrideSwitchResponse{Error: None}
	if r.DryRun {
		answer.Unreadable = r.loses(old)
	}
	return answer
}

// loses says which classic records a seal makes unreadable: those from it on, up to
// where they end or the seal before.
func (r *OverrideSwitchRequest) loses(old int64) []OffsetRange {
	end := r.LogEndOffset
	if old >= 0 {
		end = min(end, old)
	}
	if r.SealOffset >= end {
		return nil
	}
	return []OffsetRange{{r.SealOffset, end}}
}

// altered is a registration as asked for, and whether that changes anything. Arming
// again does: its new leader epoch has brokers begin again.
func (r *OverrideSwitchRequest) altered(reg store.Registration) (store.Registration, bool) {
	asked := r.SealOffset
	old := reg.ClassicToDisklessStartOffset
	if asked == old {
		return reg, asked == store.SwitchPending
	}
	if asked >= 0 && old < 0 {
		reg.DisklessLeaderEpoch = reg.LeaderEpoch
	}
	reg.ClassicToDisklessStartOffset = asked
	reg.SealedBy = noBroker // a retry of the leader's own seal is not this one
	return reg, true
}

// write puts what the registration has become, forgets the producers that an earlier
// seal came with, and has the log or the topic follow.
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

// writeLog has the diskless log begin at the seal: where one is, only that changes.
func (r *OverrideSwitchRequest) writeLog(tx *store.WriteTx, key store.LogKey) error {
	l, exists, err := tx.Log(key)
	if err != nil {
		return err
	}
	if !exists {
		return tx.CreateLog(key, store.NewLog(r.LogStartOffset, r.SealOffset))
	}
	l.DisklessStartOffset = r.SealOffset
	l.RemoteCleaned = 0 // more of the classic log lies above the seal now
	return tx.PutLog(key, l)
}

// forgetSealProducers removes the producers that a seal came with, from the log too.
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

// leaveSwitch makes a topic without partitions in the switch a classic one again.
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
