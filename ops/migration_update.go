package ops

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. A partition's seal is the offset
// from which this cluster assigns offsets in place of the source. See migration.go.

// UpdateMigrationRequest takes a step of a migration for which the switch has no operation, by `action`:
//
//   - `control`: stores the raft leader's record of the switch and the fence.
//   - `stop`, `resume`: stop and resume copying.
//   - `abandon-source`: in a switch or revert: aborts the copied transactions, and ends copying permanently. Repeat it while
//     `more` is set.
//   - `begin-revert`, `cancel-revert`: makes the topic reject writes, and accept them again.
//   - `revert-progress`: replaces the progress of partitions, if all have `from`.
//   - `end-revert`: moves the topic to the trash, if no transaction is open.
//   - `finish`: forgets the source; needs the flag.
//
// With `version`, the result is `INVALID_UPDATE_VERSION` if the migration has changed. After `finish` and `end-revert`, the
// result is `UNKNOWN_TOPIC_ID`.
type UpdateMigrationRequest struct {
	TopicID store.TopicID `json:"topic_id"`
	Action  string        `json:"action" maxlen:"64" doc:"The step: see the reference."`
	Version int64         `json:"version" default:"0" min:"0" doc:"Take the step only at this version of the migration; 0 = at any."`

	Cause    string           `json:"cause" default:"" maxlen:"64" doc:"For stop."`
	Message  string           `json:"message" default:"" maxlen:"2048" doc:"For stop."`
	Progress []RevertProgress `json:"progress" default:"[]" doc:"For revert-progress."`

	Control store.MigrationControl `json:"control" default:"{}" doc:"For control."`
}

// RevertProgress records how much of one partition has been copied back to the source. Its format is opaque to all but the Raft leader.
type RevertProgress struct {
	Partition int32  `json:"partition" min:"0"`
	From      string `json:"from" maxlen:"1024" doc:"The progress that this request replaces."`
	To        string `json:"to" maxlen:"1024"`
}

// The actions of update-migration.
const (
	MigrationControl        = "control"         // replaces Migration.Control
	MigrationStop           = "stop"            // ends copying; the first cause stays, unless the source has changed
	MigrationResume         = "resume"          // undoes a stop
	MigrationAbandonSource  = "abandon-source"  // aborts the copied transactions, for a forced seal or a revert; see More
	MigrationBeginRevert    = "begin-revert"    // rejects writes from now on
	MigrationRevertProgress = "revert-progress" // all partitions or none
	MigrationCancelRevert   = "cancel-revert"   // accepts writes again, and keeps the progress
	MigrationEndRevert      = "end-revert"      // moves the topic to the trash, as an ordinary one
	MigrationFinish         = "finish"          // forgets the source
)

// UpdateMigrationResponse has the error UNKNOWN_TOPIC_ID if no live topic with that id is being migrated, INVALID_UPDATE_VERSION
// if the version or the progress differs, and INVALID_REQUEST if the action does not fit the state.
type UpdateMigrationResponse struct {
	Error     Code      `json:"error"`
	Message   string    `json:"message,omitzero" doc:"Human-readable error message."`
	More      bool      `json:"more,omitzero" doc:"abandon-source has left transactions open; repeat it."`
	Migration Migration `json:"migration,omitzero" doc:"The migration after the request."`
}

// WithoutMessage returns a copy of the response without its human-readable text, which traces do not record.
func (r *UpdateMigrationResponse) WithoutMessage() any {
	return &UpdateMigrationResponse{Error: r.Error, More: r.More, Migration: r.Migration}
}

// Validate checks the action and its arguments.
func (r *UpdateMigrationRequest) Validate(lim Limits) error {
	switch {
	case migrationActions[r.Action] == nil:
		return invalid("action", "must be one of %s", strings.Join(slices.Sorted(maps.Keys(migrationActions)), ", "))
	case r.Action == MigrationStop && !slices.Contains(stopCauses, r.Cause):
		return invalid("cause", "must be one of %s", strings.Join(stopCauses, ", "))
	}
	return cmp.Or(checkConfig("control.original", r.Control.Original), atMost("progress", len(r.Progress), lim.Items))
}

// Begin returns steps that log one entry, or none if the action has already taken effect.
func (r *UpdateMigrationRequest) Begin(s Settings) Steps {
	return &singleEntrySteps[*UpdateMigrationResponse]{command: &updateMigration{*r, s.UndeleteWindowMs, abortsPerEntry}}
}

// abortsPerEntry limits the markers that one abandon-source writes.
const abortsPerEntry = 1000

// updateMigration is the log command of update-migration.
type updateMigration struct {
	request  UpdateMigrationRequest
	windowMs int64 // how long the topic stays in the trash after end-revert
	rows     int64 // transactions that the entry may abort
}

func (*updateMigration) Op() string { return "update-migration" }

func (c *updateMigration) fields() []any { return []any{&c.request, &c.windowMs, &c.rows} }

// Apply executes the action. It touches at most the logs of one topic, whose number create-topics limits.
func (c *updateMigration) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

type migrationDecision = decision[*UpdateMigrationResponse]

// migrationActions maps each action to the method that decides it.
var migrationActions = map[string]func(*migrationStep) (migrationDecision, error){
	MigrationControl:        (*migrationStep).control,
	MigrationStop:           (*migrationStep).stop,
	MigrationResume:         (*migrationStep).resume,
	MigrationAbandonSource:  (*migrationStep).abandonSource,
	MigrationBeginRevert:    (*migrationStep).beginRevert,
	MigrationRevertProgress: (*migrationStep).revertProgress,
	MigrationCancelRevert:   (*migrationStep).cancelRevert,
	MigrationEndRevert:      (*migrationStep).endRevert,
	MigrationFinish:         (*migrationStep).finish,
}

// decide checks the version of the migration, and then dispatches to the action.
func (c *updateMigration) decide(tx *store.ReadTx, nowMs int64) (migrationDecision, error) {
	t, err := findMigrating(tx, c.request.TopicID)
	if t == nil {
		return migrationDecision{result: &UpdateMigrationResponse{Error: UnknownTopicID, Message: "no such topic is being migrated"}}, err
	}
	step := &migrationStep{t, c, tx, nowMs}
	action := migrationActions[c.request.Action]
	switch {
	case action == nil:
		return step.unchanged(InvalidRequest, "the action is unknown")
	case c.request.Version != 0 && c.request.Version != t.Version:
		return step.unchanged(InvalidUpdateVersion, "the migration was changed concurrently")
	}
	return action(step)
}

// migrationStep holds what the method of an action needs. The method modifies the embedded migration, and returns save or unchanged.
type migrationStep struct {
	*migratingTopic
	*updateMigration
	tx    *store.ReadTx
	nowMs int64
}

// unchanged returns a decision that responds with code and the stored migration, and writes nothing.
func (s *migrationStep) unchanged(code Code, message string) (migrationDecision, error) {
	return migrationDecision{result: &UpdateMigrationResponse{Error: code, Message: message, Migration: migrationOf(&s.row)}}, nil
}

// save returns a decision that stores the modified migration under the next version.
func (s *migrationStep) save() migrationDecision {
	return migrationDecision{&UpdateMigrationResponse{Error: None, Migration: migrationOf(s.updatedRow())}, s.put}
}

// control replaces the Raft leader's record. It always increments the version, even if the record is the same, so that a new
// leader can fence its predecessor.
func (s *migrationStep) control() (migrationDecision, error) {
	s.Control = s.request.Control
	if len(s.Control.Original) == 0 {
		s.Control.Original = nil // match the form in which the row is decoded
	}
	return s.save(), nil
}

// stop ends copying. The first cause is kept, except that StopSourceChanged replaces any other, and also applies to a sealed copy.
func (s *migrationStep) stop() (migrationDecision, error) {
	switch cause := s.request.Cause; {
	case s.Sealed() && cause != StopSourceChanged:
		return s.unchanged(InvalidRequest, "the copy is sealed")
	case s.StopCause == cause || (s.StopCause != "" && cause != StopSourceChanged):
		return s.unchanged(None, "")
	}
	s.StopCause = s.request.Cause
	s.StopMessage = s.request.Message
	return s.save(), nil
}

// resume clears the cause of a stop, so that copying continues.
func (s *migrationStep) resume() (migrationDecision, error) {
	if s.StopCause == "" {
		return s.unchanged(None, "")
	}
	s.StopCause = ""
	s.StopMessage = ""
	return s.save(), nil
}

// abandonSource ends copying for good, and aborts the copied transactions that are still open, at most s.rows in one entry. The
// response has More set if some remain.
func (s *migrationStep) abandonSource() (migrationDecision, error) {
	if s.Stage == store.StageClassic && !s.Reverting {
		return s.unchanged(InvalidRequest, "neither a switch nor a revert has begun")
	}
	// After the seal, open transactions belong to this cluster's own producers, and must not be aborted.
	logs, err := s.matchingLogs(s.tx, func(l *store.Log) bool { return !s.Sealed() && l.HasOpenTransactions() })
	if err != nil {
		return migrationDecision{}, err
	}
	if s.Abandoned && len(logs) == 0 {
		return s.unchanged(None, "")
	}
	var open int64
	for i := range logs {
		open += logs[i].OpenTransactions()
	}
	s.Abandoned = true
	d := s.save()
	d.result.More = open > s.rows
	d.write = func(tx *store.WriteTx) error {
		if err := abortCopiedTransactions(tx, logs, s.rows, s.nowMs); err != nil {
			return err
		}
		return s.put(tx)
	}
	return d, nil
}

// beginRevert makes the topic reject writes, and records the cluster's leader epoch at that point.
func (s *migrationStep) beginRevert() (migrationDecision, error) {
	if s.Reverting {
		return s.unchanged(None, "")
	}
	lineage, err := s.tx.Lineage()
	s.Reverting = true
	s.RevertEpoch = lineage.LeaderEpoch
	return s.save(), err
}

// revertProgress replaces the progress of the listed partitions, as a compare-and-swap on all of them or none. A partition that
// already has the new value is skipped, so a retry succeeds.
func (s *migrationStep) revertProgress() (migrationDecision, error) {
	if !s.Reverting {
		return s.unchanged(InvalidRequest, "no revert has begun")
	}
	var logs []keyedLog
	for _, p := range s.request.Progress {
		key := store.LogKey{Topic: s.id, Partition: p.Partition}
		l, ok, err := s.tx.LiveLog(key)
		c, _ := l.Copy()
		switch {
		case err != nil:
			return migrationDecision{}, err
		case !ok:
			return s.unchanged(UnknownTopicOrPartition, "the topic is missing a partition")
		case c.RevertProgress == p.To:
			continue
		case c.RevertProgress != p.From:
			return s.unchanged(InvalidUpdateVersion, "the progress was changed concurrently")
		}
		c.RevertProgress = p.To
		l.SetCopy(c)
		logs = append(logs, keyedLog{key, l})
	}
	if len(logs) == 0 {
		return s.unchanged(None, "")
	}
	return migrationDecision{&UpdateMigrationResponse{Error: None, Migration: migrationOf(&s.row)}, func(tx *store.WriteTx) error {
		return each(logs, func(l keyedLog) error { return tx.PutLog(l.key, l.Log) })
	}}, nil
}

// cancelRevert makes the topic leave the revert. The recorded progress is kept.
func (s *migrationStep) cancelRevert() (migrationDecision, error) {
	if !s.Reverting {
		return s.unchanged(None, "")
	}
	s.Reverting = false
	return s.save(), nil
}

// endRevert ends the migration, and moves the topic to the trash as an ordinary topic.
func (s *migrationStep) endRevert() (migrationDecision, error) {
	open, err := s.matchingLogs(s.tx, (*store.Log).HasOpenTransactions)
	switch {
	case err != nil:
		return migrationDecision{}, err
	case !s.Reverting:
		return s.unchanged(InvalidRequest, "no revert has begun")
	case len(open) > 0:
		return s.unchanged(InvalidRequest, "a transaction is open")
	}
	return migrationDecision{&UpdateMigrationResponse{Error: None}, func(tx *store.WriteTx) error {
		// Remove the migration first, because trashTopic ignores a topic that does not accept writes.
		if err := s.removeMigration(tx); err != nil {
			return err
		}
		_, err := (&trashTopic{id: s.id, windowMs: s.windowMs}).Apply(tx, s.nowMs)
		return err
	}}, nil
}

// finish ends the migration of a completely switched topic, which becomes an ordinary one.
func (s *migrationStep) finish() (migrationDecision, error) {
	if s.Stage != store.StagePrefixInRemoteStorage || s.Reverting {
		return s.unchanged(InvalidRequest, "the switch is not complete, or a revert has begun")
	}
	return migrationDecision{&UpdateMigrationResponse{Error: None}, s.removeMigration}, nil
}

// removeMigration stores the topic's row without its migration.
func (s *migrationStep) removeMigration(tx *store.WriteTx) error {
	s.row.Migration = nil
	return tx.PutTopic(s.id, s.row)
}
