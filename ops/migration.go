package ops

import "github.com/cpnode/cpnode/store"

// A copy is a topic that is migrated from another Kafka cluster, its source. It passes through the states of the switch,
// with the source in place of the local logs.

// MinProducerID is the lowest id that brokers give an idempotent producer. Kafka counts its own from 0, so a copied
// batch tells by its id whether it was forwarded.
const MinProducerID = 1 << 32

// The causes for which a copy stops.
const (
	StopTruncated     = "truncated"      // the source has lost records that were copied
	StopSourceChanged = "source_changed" // the topic was deleted, or it or its cluster has another id; forwarding stops too
	StopGap           = "gap"            // compaction may have removed tombstones or markers that were never copied
	StopFormat        = "format"         // a batch is of message format 0 or 1, or cannot be stored
	StopChecksum      = "checksum"
	StopFence         = "fence" // the source has a fence that the state does not record
)

var stopCauses = []string{StopTruncated, StopSourceChanged, StopGap, StopFormat, StopChecksum, StopFence}

// Migration is where a copy stands. It is zero for other topics, and once the migration is finished.
type Migration struct {
	SourceClusterID string         `json:"source_cluster_id"`
	SourceTopicID   store.TopicID  `json:"source_topic_id"`
	State           PartitionState `json:"state" doc:"The state of the switch, which all partitions share."`
	Attempt         int32          `json:"attempt" doc:"Counts the switches that began. commit-seal takes it as leader_epoch."`
	SealedAtIndex   int64          `json:"sealed_at_index" doc:"The log entry that sealed the last partition; 0 before."`
	StopCause       string         `json:"stop_cause" doc:"Empty unless copying has stopped."`
	StopMessage     string         `json:"stop_message"`
	Abandoned       bool           `json:"abandoned" doc:"The copy goes on without its source."`
	Reverting       bool           `json:"reverting"`
	RevertEpoch     int32          `json:"revert_epoch" doc:"The cluster's leader epoch when the revert began."`
	Version         int64          `json:"version" doc:"Grows with each change of these fields."`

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

// HasSource reports whether the source may still be asked about the topic.
func (m *Migration) HasSource() bool {
	return m.Active() && !m.Abandoned && m.StopCause != StopSourceChanged
}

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

// LogCopy is where one partition of a copy stands.
type LogCopy struct {
	SourceLeaderEpoch int32  `json:"source_leader_epoch" doc:"That of the last copied batch; -1 = none."`
	Seal              int64  `json:"seal" doc:"The first offset that this cluster assigned; -1 = not sealed."`
	CaughtUpAt        int64  `json:"caught_up_at" doc:"Unix ms when the copy last reached the source's end, or else began; 0 = neither."`
	DirectWriteAt     int64  `json:"direct_write_at" doc:"Unix ms at which a batch of one of the source's producers was last copied."`
	OpenTransactions  int64  `json:"open_transactions"`
	RevertProgress    string `json:"revert_progress"`
}

func copyOf(l *store.Log) LogCopy {
	c, ok := l.Copy()
	if !ok {
		return LogCopy{}
	}
	return LogCopy{c.SourceLeaderEpoch, c.Seal, c.CaughtUpAt, c.DirectWriteAt, l.OpenTransactions(), c.RevertProgress}
}

// MigratingMessage explains why a topic does not accept a change.
const MigratingMessage = "the topic is being migrated: make the change at its source, or run cpnode migrate switch or revert"

// acceptsWrites reports whether clients may change a log. Only that of a copy needs its topic's row.
func acceptsWrites(tx *store.ReadTx, k store.LogKey, l *store.Log) (bool, error) {
	if _, isCopy := l.Copy(); !isCopy {
		return true, nil
	}
	t, _, err := tx.Topic(k.Topic)
	return t.AcceptsWrites(), err
}

// followsSource reports whether a log takes records and log starts from its source.
func followsSource(tx *store.ReadTx, k store.LogKey, l *store.Log) (bool, error) {
	if c, isCopy := l.Copy(); !isCopy || c.Seal != store.Absent {
		return false, nil
	}
	t, _, err := tx.Topic(k.Topic)
	return t.FollowsSource(), err
}

// refuseMigrating is the error for a request that deletes a topic which does not accept writes.
func refuseMigrating(tx *store.ReadTx, ids []store.TopicID) error {
	return each(ids, func(id store.TopicID) error {
		t, _, err := tx.Topic(id)
		if err != nil || t.AcceptsWrites() {
			return err
		}
		return invalid("topic_ids", "%s: %s", t.Name, MigratingMessage)
	})
}

// newLogOf is the row of a new partition of a topic.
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

// migratingTopic is a live topic with a migration of its own, which may be changed and put.
type migratingTopic struct {
	store.Migration
	id  store.TopicID
	row store.Topic
}

// findMigrating returns nil for any other topic.
func findMigrating(tx *store.ReadTx, id store.TopicID) (*migratingTopic, error) {
	t, ok, err := tx.Topic(id)
	if err != nil || !ok || t.Deleted || t.Migration == nil {
		return nil, err
	}
	return &migratingTopic{*t.Migration, id, t}, nil
}

// changed is the topic's row with the next version of its migration.
func (t *migratingTopic) changed() *store.Topic {
	row := t.row
	m := t.Migration
	m.Version++
	row.Migration = &m
	return &row
}

func (t *migratingTopic) put(tx *store.WriteTx) error { return tx.PutTopic(t.id, *t.changed()) }

// keyedLog is a log's row with its key.
type keyedLog struct {
	key store.LogKey
	store.Log
}

// logs returns those of the topic that match. create-topics bounds them.
func (t *migratingTopic) logs(tx *store.ReadTx, match func(*store.Log) bool) (found []keyedLog, err error) {
	err = tx.LogsOfTopic(t.id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		if match(l) {
			found = append(found, keyedLog{k, *l})
		}
		return true, nil
	})
	return found, err
}

// changeCopy changes and writes the log.
func (l *keyedLog) changeCopy(tx *store.WriteTx, change func(*store.LogCopy)) error {
	c, _ := l.Copy()
	change(&c)
	l.SetCopy(c)
	return tx.PutLog(l.key, l.Log)
}
