package ops

import "github.com/cpnode/cpnode/store"

// A copy is a topic that is being migrated from another Kafka cluster, its source. To seal one of its partitions is to fix the
// offset, called the seal, from which this cluster assigns offsets in place of the source. A copy passes through the states of the
// switch to diskless (partitions_state.go), with the source in the role of the local logs:
//
//   - CLASSIC: the source assigns the offsets, and commit-copy appends its records here. Clients cannot write to the copy.
//   - SWITCH_PENDING: the partitions are sealed one by one. The switch can still be aborted.
//   - PREFIX_WAITING_FOR_UPLOAD: all partitions are sealed, and this cluster accepts writes.
//   - PREFIX_IN_REMOTE_STORAGE: the switch is complete, and update-migration can finish the migration.
//
// The invariant is that only one of the two clusters assigns a partition's offsets at any time. A revert, which gives the topic
// back to the source, therefore rejects writes again.

// MinProducerID is the lowest id that cpnode's brokers assign to an idempotent producer. Kafka counts its own ids from 0, so the
// producer id of a copied batch shows whether it was forwarded from here.
const MinProducerID = 1 << 32

// The causes for which copying stops.
const (
	StopTruncated     = "truncated"      // the source has lost records that were copied
	StopSourceChanged = "source_changed" // the topic was deleted, or it or its cluster has another id; forwarding stops too
	StopGap           = "gap"            // compaction may have removed tombstones or markers that were never copied
	StopFormat        = "format"         // a batch is of message format 0 or 1, or cannot be stored
	StopChecksum      = "checksum"
	StopFence         = "fence" // the source has a fence that the state does not record
)

var stopCauses = []string{StopTruncated, StopSourceChanged, StopGap, StopFormat, StopChecksum, StopFence}

// Migration describes the progress of a copy. It is zero for other topics, and once the migration is finished.
type Migration struct {
	SourceClusterID string         `json:"source_cluster_id"`
	SourceTopicID   store.TopicID  `json:"source_topic_id"`
	State           PartitionState `json:"state" doc:"The state of the switch, which all partitions share."`
	Attempt         int32          `json:"attempt" doc:"Counts the switches that began. commit-seal takes it as leader_epoch."`
	SealedAtIndex   int64          `json:"sealed_at_index" doc:"The log entry that sealed the last partition; 0 before."`
	StopCause       string         `json:"stop_cause" doc:"Empty unless copying has stopped."`
	StopMessage     string         `json:"stop_message"`
	Abandoned       bool           `json:"abandoned" doc:"The copy continues without its source."`
	Reverting       bool           `json:"reverting"`
	RevertEpoch     int32          `json:"revert_epoch" doc:"The cluster's leader epoch when the revert began."`
	Version         int64          `json:"version" doc:"Increases with each change of these fields."`

	Control store.MigrationControl `json:"control"`
}

// Active reports whether the topic is a copy whose migration is not finished.
func (m *Migration) Active() bool { return m.State != "" }

// Unsealed reports whether the topic is a copy whose offsets the source still assigns.
func (m *Migration) Unsealed() bool { return m.State == StateClassic || m.State == StateSwitchPending }

// AcceptsWrites reports whether clients may change the topic and its records here. It is true for all ordinary topics.
func (m *Migration) AcceptsWrites() bool { return !m.Unsealed() && !m.Reverting }

// FollowsSource reports whether records, log starts and configs are still copied.
func (m *Migration) FollowsSource() bool {
	return m.Unsealed() && !m.Abandoned && !m.Reverting && m.StopCause == ""
}

// HasSource reports whether requests about the topic may still be sent to the source.
func (m *Migration) HasSource() bool {
	return m.Active() && !m.Abandoned && m.StopCause != StopSourceChanged
}

// migrationOf returns the migration of a topic in the form of responses, or the zero value if it has none.
func migrationOf(t *store.Topic) Migration {
	m := t.Migration
	if m == nil {
		return Migration{}
	}
	return Migration{
		SourceClusterID: m.SourceClusterID, SourceTopicID: m.SourceTopicID,
		State: PartitionStates[m.Stage], Attempt: m.Attempt, SealedAtIndex: int64(m.SealedAtIndex),
		StopCause: m.StopCause, StopMessage: m.StopMessage, Abandoned: m.Abandoned,
		Reverting: m.Reverting, RevertEpoch: m.RevertEpoch, Version: m.Version, Control: m.Control,
	}
}

// LogCopy describes the progress of one partition of a copy.
type LogCopy struct {
	SourceLeaderEpoch int32  `json:"source_leader_epoch" doc:"The leader epoch of the last copied batch; -1 = none."`
	Seal              int64  `json:"seal" doc:"The first offset that this cluster assigned; -1 = not sealed."`
	CaughtUpAt        int64  `json:"caught_up_at" doc:"Unix ms when the copy last reached the source's end, or else began; 0 = neither."`
	DirectWriteAt     int64  `json:"direct_write_at" doc:"Unix ms at which a batch of one of the source's producers was last copied."`
	OpenTransactions  int64  `json:"open_transactions"`
	RevertProgress    string `json:"revert_progress"`
}

// copyOf returns the LogCopy of a log, or the zero value if it was never part of a migration.
func copyOf(l *store.Log) LogCopy {
	c, ok := l.Copy()
	if !ok {
		return LogCopy{}
	}
	return LogCopy{c.SourceLeaderEpoch, c.Seal, c.CaughtUpAt, c.DirectWriteAt, l.OpenTransactions(), c.RevertProgress}
}

// MigratingMessage explains why a topic does not accept a change.
const MigratingMessage = "the topic is being migrated: make the change at its source, or run cpnode migrate switch or revert"

// acceptsWrites reports whether clients may change a log. It reads the topic's row only if the log belongs to a copy, which keeps
// that read out of ordinary commits.
func acceptsWrites(tx *store.ReadTx, k store.LogKey, l *store.Log) (bool, error) {
	if _, isCopy := l.Copy(); !isCopy {
		return true, nil
	}
	t, _, err := tx.Topic(k.Topic)
	return t.AcceptsWrites(), err
}

// followsSource reports whether a log still receives records and log start offsets from its source.
func followsSource(tx *store.ReadTx, k store.LogKey, l *store.Log) (bool, error) {
	if c, isCopy := l.Copy(); !isCopy || c.Seal != store.Absent {
		return false, nil
	}
	t, _, err := tx.Topic(k.Topic)
	return t.FollowsSource(), err
}

// rejectMigrating returns an INVALID_REQUEST error if any of the topics does not accept writes because of a migration. It guards
// the operations that delete topics.
func rejectMigrating(tx *store.ReadTx, ids []store.TopicID) error {
	return each(ids, func(id store.TopicID) error {
		t, _, err := tx.Topic(id)
		if err != nil || t.AcceptsWrites() {
			return err
		}
		return invalid("topic_ids", "%s: %s", t.Name, MigratingMessage)
	})
}

// newLogOf returns the row for a new partition of t. A partition that is added to a sealed copy has no records at the source, so
// it is sealed at offset 0.
func newLogOf(t *store.Topic) store.Log {
	l := store.NewLog(0, 0)
	switch {
	case t.Migration == nil:
	case t.Migration.Sealed():
		l.SetCopy(store.LogCopy{SourceLeaderEpoch: -1, Seal: 0})
	default:
		l.SetCopy(store.LogCopy{SourceLeaderEpoch: -1, Seal: store.Absent})
	}
	return l
}

// CreateEmptyLog adds a partition to the topic t, as create-topics does. A restore calls CreateEmptyLog outside the Raft log.
func CreateEmptyLog(tx *store.WriteTx, key store.LogKey, t *store.Topic) error {
	return tx.CreateLog(key, newLogOf(t))
}

// migratingTopic is a live topic that is being migrated. The embedded Migration is a private copy of the one in row, so a
// decision may modify it, and then store it with put.
type migratingTopic struct {
	store.Migration
	id  store.TopicID
	row store.Topic
}

// findMigrating reads a topic. It returns nil unless the topic is live and is being migrated.
func findMigrating(tx *store.ReadTx, id store.TopicID) (*migratingTopic, error) {
	t, ok, err := tx.Topic(id)
	if err != nil || !ok || t.Deleted || t.Migration == nil {
		return nil, err
	}
	return &migratingTopic{*t.Migration, id, t}, nil
}

// updatedRow returns the topic's row with the modified migration, and with its version incremented.
func (t *migratingTopic) updatedRow() *store.Topic {
	row := t.row
	m := t.Migration
	m.Version++
	row.Migration = &m
	return &row
}

// put stores the modified migration under the next version.
func (t *migratingTopic) put(tx *store.WriteTx) error { return tx.PutTopic(t.id, *t.updatedRow()) }

// keyedLog is a log's row with its key.
type keyedLog struct {
	key store.LogKey
	store.Log
}

// matchingLogs returns the topic's logs for which match is true. create-topics limits their number.
func (t *migratingTopic) matchingLogs(tx *store.ReadTx, match func(*store.Log) bool) (found []keyedLog, err error) {
	err = tx.LogsOfTopic(t.id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		if match(l) {
			found = append(found, keyedLog{k, *l})
		}
		return true, nil
	})
	return found, err
}

// updateCopy applies change to the log's migration state, and stores the log.
func (l *keyedLog) updateCopy(tx *store.WriteTx, change func(*store.LogCopy)) error {
	c, _ := l.Copy()
	change(&c)
	l.SetCopy(c)
	return tx.PutLog(l.key, l.Log)
}
