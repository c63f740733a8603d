package ops

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// UpdateMigrationRequest takes a step of a migration for which the switch has no operation, by `action`:
//
//   - `control`: stores the raft leader's record of the switch and the fence.
//   - `stop`, `resume`: ends and continues copying.
//   - `abandon-source`: in a switch or revert: aborts the copied transactions, and ends copying for good. Repeat it while
//     `more` is set.
//   - `begin-revert`, `cancel-revert`: refuses and accepts writes.
//   - `revert-progress`: replaces the progress of partitions, if all have `from`.
//   - `end-revert`: moves the topic to the trash, if no transaction is open.
//   - `finish`: forgets the source; needs the flag.
//
// With `version`, it is `INVALID_UPDATE_VERSION` if the migration has changed. After `finish` and `end-revert` it is
// `UNKNOWN_TOPIC_ID`.
type UpdateMigrationRequest struct {
	TopicID store.TopicID `json:"topic_id"`
	Action  string        `json:"action" maxlen:"64" doc:"The step: see the reference."`
	Version int64         `json:"version" default:"0" min:"0" doc:"Take the step only at this version of the migration; 0 = at any."`

	Cause    string           `json:"cause" default:"" maxlen:"64" doc:"For stop."`
	Message  string           `json:"message" default:"" maxlen:"2048" doc:"For stop."`
	Progress []RevertProgress `json:"progress" default:"[]" doc:"For revert-progress."`

	Control store.MigrationControl `json:"control" default:"{}" doc:"For control."`
}

// RevertProgress says how far one partition was given back, in a form that only the raft leader reads.
type RevertProgress struct {
	Partition int32  `json:"partition" min:"0"`
	From      string `json:"from" maxlen:"1024" doc:"The progress that this replaces."`
	To        string `json:"to" maxlen:"1024"`
}

// The actions of update-migration.
const (
	MigrationControl        = "control"         // replaces Migration.Control
	MigrationStop           = "stop"            // ends copying; the first cause stays, unless the source has changed
	MigrationResume         = "resume"          // undoes a stop
	MigrationAbandonSource  = "abandon-source"  // aborts the copied transactions, for a forced seal or a revert; see More
	MigrationBeginRevert    = "begin-revert"    // refuses writes from now on
	MigrationRevertProgress = "revert-progress" // all partitions or none
	MigrationCancelRevert   = "cancel-revert"   // accepts writes again, and keeps the progress
	MigrationEndRevert      = "end-revert"      // moves the topic to the trash, as an ordinary one
	MigrationFinish         = "finish"          // forgets the source
)

// UpdateMigrationResponse is UNKNOWN_TOPIC_ID if no live topic of that id is being migrated, INVALID_UPDATE_VERSION at
// another version or progress, and INVALID_REQUEST if the step does not fit the state.
type UpdateMigrationResponse struct {
	Error     Code      `json:"error"`
	Message   string    `json:"message,omitzero" doc:"Human-readable error message."`
	More      bool      `json:"more,omitzero" doc:"abandon-source has left transactions open; repeat it."`
	Migration Migration `json:"migration,omitzero" doc:"As the request leaves it."`
}

// WithoutMessage is the answer as a trace has it.
func (r *UpdateMigrationResponse) WithoutMessage() any {
	return &UpdateMigrationResponse{Error: r.Error, More: r.More, Migration: r.Migration}
}

// Validate checks the action and what goes with it.
func (r *UpdateMigrationRequest) Validate(lim Limits) error {
	switch {
	case migrationActions[r.Action] == nil:
		return invalid("action", "must be one of %s", strings.Join(slices.Sorted(maps.Keys(migrationActions)), ", "))
	case r.Action == MigrationStop && !slices.Contains(stopCauses, r.Cause):
		return invalid("cause", "must be one of %s", strings.Join(stopCauses, ", "))
	}
	return cmp.Or(checkConfig("control.original", r.Control.Original), atMost("progress", len(r.Progress), lim.Items))
}

// Begin logs one entry, or none if the step was taken before.
func (r *UpdateMigrationRequest) Begin(s Settings) Steps {
	return &once[*UpdateMigrationResponse]{command: &updateMigration{*r, s.UndeleteWindowMs, abortsPerEntry}}
}

// abortsPerEntry bounds the markers of one abandon-source.
const abortsPerEntry = 1000

// updateMigration is the logged command.
type updateMigration struct {
	request  UpdateMigrationRequest
	windowMs int64 // of the trash
	rows     int64 // transactions that the entry may abort
}

func (*updateMigration) Op() string { return "update-migration" }

func (c *updateMigration) fields() []any { return []any{&c.request, &c.windowMs, &c.rows} }

// Apply touches at most the logs of one topic, which create-topics bounds.
func (c *updateMigration) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

type migrationChange = change[*UpdateMigrationResponse]

var migrationActions = map[string]func(*migrationStep) (migrationChange, error){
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

func (c *updateMigration) decide(tx *store.ReadTx, nowMs int64) (migrationChange, error) {
	t, err := findMigrating(tx, c.request.TopicID)
	if t == nil {
		return migrationChange{answer: &UpdateMigrationResponse{Error: UnknownTopicID, Message: "no such topic is being migrated"}}, err
	}
	step := &migrationStep{t, c, tx, nowMs}
	action := migrationActions[c.request.Action]
	switch {
	case action == nil:
		return step.respond(InvalidRequest, "the action is unknown")
	case c.request.Version != 0 && c.request.Version != t.Version:
		return step.respond(InvalidUpdateVersion, "the migration has changed meanwhile")
	}
	return action(step)
}

// migrationStep decides one action.
type migrationStep struct {
	*migratingTopic
	*updateMigration
	tx    *store.ReadTx
	nowMs int64
}

// respond changes nothing.
func (s *migrationStep) respond(code Code, message string) (migrationChange, error) {
	return migrationChange{answer: &UpdateMigrationResponse{Error: code, Message: message, Migration: migrationOf(&s.row)}}, nil
}

// save writes the migration as the action has left it.
func (s *migrationStep) save() migrationChange {
	return migrationChange{&UpdateMigrationResponse{Error: None, Migration: migrationOf(s.changed())}, s.put}
}

// control always raises the version, so that a new raft leader can shut out its predecessor.
func (s *migrationStep) control() (migrationChange, error) {
	s.Control = s.request.Control
	if len(s.Control.Original) == 0 {
		s.Control.Original = nil // as the row is decoded
	}
	return s.save(), nil
}

func (s *migrationStep) stop() (migrationChange, error) {
	switch cause := s.request.Cause; {
	case s.Sealed() && cause != StopSourceChanged:
		return s.respond(InvalidRequest, "the copy is sealed")
	case s.StopCause == cause || (s.StopCause != "" && cause != StopSourceChanged):
		return s.respond(None, "")
	}
	s.StopCause = s.request.Cause
	s.StopMessage = s.request.Message
	return s.save(), nil
}

func (s *migrationStep) resume() (migrationChange, error) {
	if s.StopCause == "" {
		return s.respond(None, "")
	}
	s.StopCause = ""
	s.StopMessage = ""
	return s.save(), nil
}

func (s *migrationStep) abandonSource() (migrationChange, error) {
	if s.Stage == store.StageClassic && !s.Reverting {
		return s.respond(InvalidRequest, "neither a switch nor a revert has begun")
	}
	// After the seal, open transactions are this cluster's own.
	logs, err := s.logs(s.tx, func(l *store.Log) bool { return !s.Sealed() && l.HasOpenTransactions() })
	if err != nil {
		return migrationChange{}, err
	}
	if s.Abandoned && len(logs) == 0 {
		return s.respond(None, "")
	}
	var open int64
	for i := range logs {
		open += logs[i].OpenTransactions()
	}
	s.Abandoned = true
	result := s.save()
	result.answer.More = open > s.rows
	result.write = func(tx *store.WriteTx) error {
		if err := abortCopiedTransactions(tx, logs, s.rows, s.nowMs); err != nil {
			return err
		}
		return s.put(tx)
	}
	return result, nil
}

func (s *migrationStep) beginRevert() (migrationChange, error) {
	if s.Reverting {
		return s.respond(None, "")
	}
	lineage, err := s.tx.Lineage()
	s.Reverting = true
	s.RevertEpoch = lineage.LeaderEpoch
	return s.save(), err
}

func (s *migrationStep) revertProgress() (migrationChange, error) {
	if !s.Reverting {
		return s.respond(InvalidRequest, "no revert has begun")
	}
	var logs []keyedLog
	for _, p := range s.request.Progress {
		key := store.LogKey{Topic: s.id, Partition: p.Partition}
		l, ok, err := s.tx.LiveLog(key)
		c, _ := l.Copy()
		switch {
		case err != nil:
			return migrationChange{}, err
		case !ok:
			return s.respond(UnknownTopicOrPartition, "the topic lacks a partition")
		case c.RevertProgress == p.To:
			continue
		case c.RevertProgress != p.From:
			return s.respond(InvalidUpdateVersion, "the progress has changed meanwhile")
		}
		c.RevertProgress = p.To
		l.SetCopy(c)
		logs = append(logs, keyedLog{key, l})
	}
	if len(logs) == 0 {
		return s.respond(None, "")
	}
	return migrationChange{&UpdateMigrationResponse{Error: None, Migration: migrationOf(&s.row)}, func(tx *store.WriteTx) error {
		return each(logs, func(l keyedLog) error { return tx.PutLog(l.key, l.Log) })
	}}, nil
}

func (s *migrationStep) cancelRevert() (migrationChange, error) {
	if !s.Reverting {
		return s.respond(None, "")
	}
	s.Reverting = false
	return s.save(), nil
}

func (s *migrationStep) endRevert() (migrationChange, error) {
	open, err := s.logs(s.tx, (*store.Log).HasOpenTransactions)
	switch {
	case err != nil:
		return migrationChange{}, err
	case !s.Reverting:
		return s.respond(InvalidRequest, "no revert has begun")
	case len(open) > 0:
		return s.respond(InvalidRequest, "a transaction is open")
	}
	return migrationChange{&UpdateMigrationResponse{Error: None}, func(tx *store.WriteTx) error {
		if err := s.forget(tx); err != nil {
			return err
		}
		_, err := (&trashTopic{id: s.id, windowMs: s.windowMs}).Apply(tx, s.nowMs)
		return err
	}}, nil
}

func (s *migrationStep) finish() (migrationChange, error) {
	if s.Stage != store.StagePrefixInRemoteStorage || s.Reverting {
		return s.respond(InvalidRequest, "the switch is not complete, or a revert has begun")
	}
	return migrationChange{&UpdateMigrationResponse{Error: None}, s.forget}, nil
}

func (s *migrationStep) forget(tx *store.WriteTx) error {
	s.row.Migration = nil
	return tx.PutTopic(s.id, s.row)
}
