package model

import (
	"maps"
	"slices"
)

// migrationLevel is the feature level that added copies. The index of their seal and their limits are not modelled.
const migrationLevel = 8

const (
	originCopy = "copy"

	copyClassic = "CLASSIC"
	copyPending = "SWITCH_PENDING"
	copySealed  = "PREFIX_WAITING_FOR_UPLOAD"
	copyFlagged = "PREFIX_IN_REMOTE_STORAGE"

	sourceChanged = "source_changed"
	wrongVersion  = "INVALID_UPDATE_VERSION"
)

// migration is zero unless its topic is being migrated.
type migration struct {
	Cluster     string  `json:"source_cluster_id"`
	Topic       topicID `json:"source_topic_id"`
	State       string  `json:"state"`
	Attempt     int32   `json:"attempt"`
	SealedAt    int64   `json:"sealed_at_index"`
	Cause       string  `json:"stop_cause"`
	Message     string  `json:"stop_message"`
	Abandoned   bool    `json:"abandoned"`
	Reverting   bool    `json:"reverting"`
	RevertEpoch int32   `json:"revert_epoch"`
	Version     int64   `json:"version"`
	Control     control `json:"control"`
}

type control struct {
	SwitchID   string `json:"switch_id"`
	QuietMs    int64  `json:"quiet_ms"`
	TimeoutMs  int64  `json:"timeout_ms"`
	Force      bool   `json:"force"`
	Failure    string `json:"failure"`
	Fenced     bool   `json:"fenced"`
	FenceEpoch int32  `json:"fence_epoch"`
	Original   struct {
		Codec string `json:"compression.type,omitempty"`
	} `json:"original"`
}

func (c migration) unsealed() bool { return c.State == copyClassic || c.State == copyPending }
func (c migration) closed() bool   { return c.unsealed() || c.Reverting }
func (c migration) follows() bool {
	return c.unsealed() && !c.Abandoned && !c.Reverting && c.Cause == ""
}
func (c migration) hasSource() bool { return c.State != "" && !c.Abandoned && c.Cause != sourceChanged }

type logCopy struct {
	Epoch      int32  `json:"source_leader_epoch"`
	Seal       int64  `json:"seal"`
	CaughtUpAt int64  `json:"caught_up_at"`
	DirectAt   int64  `json:"direct_write_at"`
	Open       int    `json:"open_transactions"`
	Progress   string `json:"revert_progress"`
}

func (c migration) newLog() logCopy {
	switch {
	case c.State == "":
		return logCopy{}
	case c.unsealed():
		return logCopy{Epoch: none, Seal: none}
	}
	return logCopy{Epoch: none}
}

func (l *log) copyInfo() logCopy {
	info := l.copied
	if info != (logCopy{}) {
		info.Open = len(l.written())
	}
	return info
}

// migrating returns a live topic that is being migrated, or nil.
func (m *Model) migrating(id topicID) *topic {
	if t := m.topics[id]; t != nil && t.deletedAt == live && t.migration.State != "" {
		return t
	}
	return nil
}

// closed reports whether a migration keeps clients from changing a topic.
func (m *Model) closed(id topicID) bool {
	return m.migrating(id) != nil && m.topics[id].migration.closed()
}

// follows reports whether an existing log takes its source's records.
func (m *Model) follows(at target) bool {
	return m.topics[at.TopicID].migration.follows() && m.log(at).copied.Seal == none
}

func (m *Model) enter(t *topic, state string) {
	t.migration.State = state
	t.migration.Version++
	m.changed = true
}

func (m *Model) beginCopySwitch(t *topic) string {
	c := &t.migration
	if c.Reverting || c.Abandoned && c.State == copyClassic {
		return invalidRequest
	}
	if c.State == copyClassic {
		c.Attempt++
		m.enter(t, copyPending)
	}
	return noError
}

func (m *Model) abortCopySwitch(t *topic, q override) string {
	if q.Seal != noSwitch || !t.migration.unsealed() || t.migration.Abandoned {
		return invalidRequest
	}
	if t.migration.State == copyPending && !q.Dry {
		for _, l := range t.logs {
			l.copied.Seal = none
		}
		m.enter(t, copyClassic)
	}
	return noError
}

func (t *topic) anyLog(match func(*log) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(t.logs)), match)
}

func (m *Model) sealCopy(t *topic, q commitSeal) string {
	c, l := t.migration, t.logs[q.Partition]
	switch {
	case l == nil:
		return unknownPartition
	case q.LeaderEpoch < c.Attempt:
		return "FENCED_LEADER_EPOCH"
	case q.LeaderEpoch > c.Attempt:
		return "NOT_CONTROLLER"
	case l.copied.Seal != none && l.copied.Seal == q.Offset:
		return noError
	case c.State != copyPending || c.Reverting || c.Cause != "" && !c.Abandoned || q.Offset != l.highWatermark || len(l.open) > 0:
		return invalidRequest
	}
	l.copied.Seal, m.changed = q.Offset, true
	if !t.anyLog(func(l *log) bool { return l.copied.Seal == none }) {
		m.enter(t, copySealed)
	}
	return noError
}

func (m *Model) flagCopy(t *topic) string {
	if t.migration.unsealed() {
		return invalidRequest
	}
	if t.migration.State == copySealed {
		m.enter(t, copyFlagged)
	}
	return noError
}

type updateMigration struct {
	TopicID  topicID          `json:"topic_id"`
	Action   string           `json:"action"`
	Version  int64            `json:"version,omitempty"`
	Cause    string           `json:"cause,omitempty"`
	Message  string           `json:"message,omitempty"`
	Progress []revertProgress `json:"progress,omitempty"`
	Control  control          `json:"control,omitzero"`
}

type revertProgress struct {
	Partition partition `json:"partition"`
	From      string    `json:"from"`
	To        string    `json:"to"`
}

type migrationAnswer struct {
	Error     string    `json:"error"`
	Migration migration `json:"migration,omitzero"`
}

func (m *Model) updateMigration(r updateMigration) (any, string) {
	t := m.migrating(r.TopicID)
	if t == nil {
		return migrationAnswer{Error: unknownTopicID}, ""
	}
	before, problem := t.migration, wrongVersion
	if r.Version == 0 || r.Version == before.Version {
		problem = m.act(t, r)
	}
	if t.migration.State != "" && (t.migration != before || problem == noError && r.Action == "control") {
		m.enter(t, before.State)
	}
	return migrationAnswer{problem, t.migration}, ""
}

func (m *Model) act(t *topic, r updateMigration) string {
	switch c := &t.migration; {
	case r.Action == "control":
		c.Control = r.Control
	case r.Action == "stop" && (c.unsealed() || r.Cause == sourceChanged):
		if c.Cause == "" || r.Cause == sourceChanged && c.Cause != sourceChanged {
			c.Cause, c.Message = r.Cause, r.Message
		}
	case r.Action == "resume":
		c.Cause, c.Message = "", ""
	case r.Action == "abandon-source" && (c.State != copyClassic || c.Reverting):
		c.Abandoned = true
		m.abortCopied(t)
	case r.Action == "begin-revert" || r.Action == "cancel-revert":
		c.Reverting = r.Action == "begin-revert"
	case r.Action == "revert-progress" && c.Reverting:
		return m.noteProgress(t, r.Progress[0])
	case r.Action == "end-revert" && c.Reverting && !t.anyLog(func(l *log) bool { return len(l.written()) > 0 }):
		*c = migration{}
		m.trashTopic(t.id, false, m.cfg.UndeleteWindowMs)
	case r.Action == "finish" && c.State == copyFlagged && !c.Reverting:
		*c, m.changed = migration{}, true
	default:
		return invalidRequest
	}
	return noError
}

func (m *Model) noteProgress(t *topic, p revertProgress) string {
	switch l := t.logs[p.Partition]; {
	case l == nil:
		return unknownPartition
	case l.copied.Progress == p.To:
	case l.copied.Progress != p.From:
		return wrongVersion
	default:
		l.copied.Progress, m.changed = p.To, true
	}
	return noError
}

// abortCopied gives each marker a file of its own.
func (m *Model) abortCopied(t *topic) {
	if !t.migration.unsealed() {
		return
	}
	for _, p := range slices.Sorted(maps.Keys(t.logs)) {
		for _, open := range t.logs[p].written() {
			m.writeMarkers([]target{{t.id, p}}, pair{ProducerID: open.ProducerID}, false)
		}
	}
}
