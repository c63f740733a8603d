package store

import "encoding/binary"

// Migration is the part of a topic's row that ties it to its source, the topic in another Kafka cluster from which it is being
// migrated. Such a topic is called a copy. A partition is sealed once this cluster assigns its offsets in place of the source; the
// seal is the first such offset.
type Migration struct {
	SourceClusterID string  `json:"source_cluster_id"`
	SourceTopicID   TopicID `json:"source_topic_id"`

	// Stage is the stage of the whole topic, which is sealed when its last partition is.
	Stage         Stage  `json:"stage"`
	Attempt       int32  `json:"attempt"`     // counts the switches that began, so that a seal cannot land in a later one
	SealedLogs    int64  `json:"sealed_logs"` // while the switch is pending
	SealedAtIndex uint64 `json:"sealed_at_index"`

	StopCause   string `json:"stop_cause"` // empty unless copying has stopped
	StopMessage string `json:"stop_message"`
	Abandoned   bool   `json:"abandoned"` // the copy may have markers that the source lacks, so it never resumes
	Reverting   bool   `json:"reverting"`
	RevertEpoch int32  `json:"revert_epoch"` // the cluster's leader epoch when the revert began

	Version int64            `json:"version"` // grows with every change but that of SealedLogs
	Control MigrationControl `json:"control"`
}

// MigrationControl is the state of a migration that one Raft leader hands over to the next. No replicated rule reads
// it.
type MigrationControl struct {
	SwitchID  string            `json:"switch_id" default:"" maxlen:"128" doc:"Shared by the topics of one requested switch; empty = none."`
	QuietMs   int64             `json:"quiet_ms" default:"0" min:"0" doc:"How long direct writers must have been silent."`
	TimeoutMs int64             `json:"timeout_ms" default:"0" min:"0" doc:"How long the switch may take."`
	Force     bool              `json:"force" default:"false" doc:"Proceed without the source."`
	Failure   string            `json:"failure" default:"" maxlen:"2048" doc:"Why the last switch or revert failed."`
	Fenced    bool              `json:"fenced" default:"false" doc:"True from before the source is fenced until the fence is lifted."`
	Original  map[string]string `json:"original" default:"{}" doc:"The source topic's own values of the configs that the fence sets."`

	FenceEpoch int32 `json:"fence_epoch" default:"0" doc:"The cluster's leader epoch when the fence was last recorded."`
}

// Sealed reports whether the copy has replaced its source.
func (m *Migration) Sealed() bool { return m.Stage >= StagePrefixWaitingForUpload }

// AcceptsWrites reports whether clients may change the topic and its records.
func (t *Topic) AcceptsWrites() bool {
	return t.Migration == nil || (t.Migration.Sealed() && !t.Migration.Reverting)
}

// FollowsSource reports whether the source still decides the topic's records, log starts and configs.
func (t *Topic) FollowsSource() bool {
	m := t.Migration
	return m != nil && !m.Sealed() && !m.Abandoned && !m.Reverting && m.StopCause == ""
}

// LogCopy is the migration state in a log's row. It outlives the migration, because the seal still bounds the copied
// offsets of groups.
type LogCopy struct {
	SourceLeaderEpoch int32  `json:"source_leader_epoch"` // of the last copied batch; -1 without one
	Seal              int64  `json:"seal"`                // offset at which the copy replaced its source; Absent before that
	CaughtUpAt        int64  `json:"caught_up_at"`        // when the copy last reached the source's end, or else began
	DirectWriteAt     int64  `json:"direct_write_at"`     // when a batch of one of the source's producers was last copied
	RevertProgress    string `json:"revert_progress"`     // opaque; only the Raft leader reads it
}

// Copy returns what a migration has added to the log, if it was part of one.
func (l *Log) Copy() (LogCopy, bool) {
	if l.copy == nil {
		return LogCopy{}, false
	}
	return *l.copy, true
}

// SetCopy replaces the log's migration state. The caller must write l with PutLog.
func (l *Log) SetCopy(c LogCopy) { l.copy = &c }

// The values of GroupOffset.GroupEpoch for an offset that was copied, and not committed here. Both are below the epoch
// of any coordinator.
const (
	EpochFollowing int64 = -1 // the group may still commit at the source
	EpochMoved     int64 = 0
)

// Copied reports whether the offset was committed at the source of a migration.
func (o *GroupOffset) Copied() bool {
	return o.GroupEpoch == EpochFollowing || o.GroupEpoch == EpochMoved
}

// appendMigration encodes the migration in a topic's row.
func appendMigration(b []byte, m *Migration) []byte {
	b = append(appendString(b, m.SourceClusterID), m.SourceTopicID[:]...)
	b = appendInts(b, int64(m.Stage), int64(m.Attempt), m.SealedLogs)
	b = binary.AppendUvarint(b, m.SealedAtIndex)
	b = appendString(appendString(b, m.StopCause), m.StopMessage)
	b = appendBool(appendBool(b, m.Abandoned), m.Reverting)
	b = appendInts(b, int64(m.RevertEpoch), m.Version)

	c := &m.Control
	b = appendInts(appendString(b, c.SwitchID), c.QuietMs, c.TimeoutMs)
	b = appendString(appendBool(b, c.Force), c.Failure)
	b = appendConfig(appendBool(b, c.Fenced), c.Original)
	return appendInts(b, c.FenceEpoch)
}

// readMigration reverses appendMigration, and marks r as bad if the stage is not one of a switch.
func readMigration(r *rowReader) *Migration {
	m := &Migration{SourceClusterID: r.string()}
	copy(m.SourceTopicID[:], r.bytes(topicKeySize))
	m.Stage = Stage(r.int())
	m.Attempt = int32(r.int())
	m.SealedLogs = r.int()
	m.SealedAtIndex = r.uint()
	m.StopCause = r.string()
	m.StopMessage = r.string()
	m.Abandoned = r.byte() == 1
	m.Reverting = r.byte() == 1
	m.RevertEpoch = int32(r.int())
	m.Version = r.int()
	m.Control = MigrationControl{
		SwitchID: r.string(), QuietMs: r.int(), TimeoutMs: r.int(), Force: r.byte() == 1, Failure: r.string(),
		Fenced: r.byte() == 1, Original: r.config(), FenceEpoch: int32(r.int()),
	}
	if m.Stage < StageClassic || m.Stage > StagePrefixInRemoteStorage {
		r.bad = true
	}
	return m
}

// appendLogCopy encodes the migration state in a log's row.
func appendLogCopy(b []byte, c *LogCopy) []byte {
	return appendString(appendInts(b, int64(c.SourceLeaderEpoch), c.Seal, c.CaughtUpAt, c.DirectWriteAt), c.RevertProgress)
}

func readLogCopy(r *rowReader) *LogCopy {
	return &LogCopy{int32(r.int()), r.int(), r.int(), r.int(), r.string()}
}

// checkCopy verifies that a log's seal is consistent with its end and with the migration stage of its topic.
func (c *checker) checkCopy(k LogKey, l *Log, m *Migration) {
	switch {
	case m == nil:
	case l.copy == nil:
		c.problem("log %s-%d: its topic is a copy, and it is not", k.Topic, k.Partition)
	case l.copy.Seal > l.HighWatermark, m.Sealed() && l.copy.Seal == Absent, m.Stage == StageClassic && l.copy.Seal != Absent:
		c.problem("log %s-%d: the seal %d does not fit its end or the state of its topic", k.Topic, k.Partition, l.copy.Seal)
	}
}
