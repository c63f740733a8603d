package ops

import (
	"errors"
	"maps"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// The states of a table.
const (
	TableActive   = "active"
	TablePaused   = "paused"   // table.enable is false
	TableWaiting  = "waiting"  // its topic's migration is not finished
	TableDetached = "detached" // its topic is deleted, and the table gets no more records
	TableDropped  = "dropped"  // it is in the trash
	TablePurging  = "purging"  // it has left the trash, and its files are about to be deleted
)

// TableInfo describes an Iceberg table.
type TableInfo struct {
	TableID     store.TableID     `json:"table_id"`
	Name        string            `json:"name" doc:"The table's name in the namespace kafka."`
	TopicID     store.TopicID     `json:"topic_id"`
	TopicName   string            `json:"topic_name"`
	State       string            `json:"state" doc:"active, paused, waiting (for a migration), detached (no topic), dropped or purging."`
	Config      map[string]string `json:"config" doc:"The table.* configs of the table's topic, except table.enable."`
	Version     int64             `json:"version" doc:"The number of commits."`
	Folder      string            `json:"folder" doc:"The name of the table's directory in the table store."`
	Location    string            `json:"location" doc:"The URL of the table's directory; empty before the first commit."`
	Metadata    string            `json:"metadata" doc:"The path of the current metadata file within the table's directory."`
	CommittedAt int64             `json:"committed_at" doc:"Unix ms of the last commit; 0 = none."`
	Writer      string            `json:"writer" doc:"The broker that made the last commit."`
	Totals      store.TableTotals `json:"totals"`
	PurgeAt     int64             `json:"purge_at,omitzero" doc:"Only for a dropped table: Unix ms until which it can be restored."`
	Damage      string            `json:"damage,omitzero" doc:"Files that are missing or corrupt."`
	Problem     string            `json:"problem,omitzero" doc:"Why the table's broker cannot read the table, or cannot add new records."`
	Split       string            `json:"split,omitzero" doc:"One line for each field whose values are split across several columns, until a rewrite."`
	Rewrites    int64             `json:"rewrites,omitzero" doc:"The number of rewrite requests."`
	Rewritten   int64             `json:"rewritten,omitzero" doc:"The number of completed rewrite requests."`
	Erasures    int64             `json:"erasures,omitzero" doc:"The number of erasure requests."`
	Erased      int64             `json:"erased,omitzero" doc:"The number of completed erasures, whose rows no query can find."`
	Purged      int64             `json:"purged,omitzero" doc:"The number of erasures that have no rows left in any file."`
	ErasureAt   int64             `json:"erasure_at,omitzero" doc:"Unix ms of the oldest request that the table's broker has not completed."`
	Missed      store.TableMissed `json:"missed,omitzero" doc:"The rows that are missing or incomplete; absent = none."`
	Glue        TableGlueInfo     `json:"glue,omitzero" doc:"The table's entry in AWS Glue; absent = none."`

	Finishing    bool  `json:"finishing,omitzero" doc:"The topic is in the trash, and the table stays active until it has the last records."`
	Superseded   bool  `json:"superseded,omitzero" doc:"A later topic has taken topic_name, so ACLs must name the table as the topic @TABLE_ID."`
	CreatedLevel int64 `json:"created_level,omitzero" doc:"The feature level at which the table was created; absent = below 13."`
}

// ResourceName returns the topic name by which ACLs grant access to the table. A superseded table has a name that no topic can have.
func (t *TableInfo) ResourceName() string {
	if t.Superseded {
		return tableResourcePrefix + t.TableID.String()
	}
	return t.TopicName
}

const tableResourcePrefix = "@"

// IsTableResourceName reports whether a name in an ACL is one that ResourceName can return for a superseded table.
func IsTableResourceName(name string) bool {
	id, err := store.ParseTopicID(strings.TrimPrefix(name, tableResourcePrefix))
	return err == nil && name == tableResourcePrefix+id.String()
}

// tableState returns the state of a table, and whether the table's topic is deleted.
func tableState(tx *store.ReadTx, t *store.Table) (state string, isTopicDeleted bool, _ error) {
	topic, exists, err := tx.Topic(t.TopicID)
	isTopicDeleted = !exists || topic.Deleted
	isFinishing := false
	if err == nil && t.PurgeAt == 0 && topic.InTrash() {
		isFinishing, err = tableNeedsRecords(tx, t.TopicID, &topic)
	}
	switch {
	case t.Purging():
		state = TablePurging
	case t.PurgeAt != 0:
		state = TableDropped
	case isTopicDeleted && !isFinishing:
		state = TableDetached
	case t.EnabledAt == 0:
		state = TablePaused
	case topic.Migration != nil:
		state = TableWaiting
	default:
		state = TableActive
	}
	return state, isTopicDeleted, err
}

func tableInfo(tx *store.ReadTx, id store.TableID, t *store.Table) (TableInfo, error) {
	state, isTopicDeleted, err := tableState(tx, t)
	glue, glueErr := tableGlueInfo(tx, t)
	info := TableInfo{
		TableID: id, Name: t.Name, TopicID: t.TopicID, TopicName: t.TopicName, State: state,
		Config: map[string]string{}, Version: t.Version, Location: t.Location, Metadata: t.Metadata, CommittedAt: t.CommittedAt,
		Writer: t.Writer, Totals: t.Totals, PurgeAt: t.PurgeAt, Damage: t.Damage, Folder: t.Folder,
		Split: t.Split, Rewrites: t.Rewrites, Rewritten: t.Rewritten,
		Erasures: t.Erased + int64(len(t.Erasures)), Erased: t.Erased - t.ErasuresAwaitingGlue(), Purged: t.Purged, Missed: t.Missed,
		Glue: glue, Finishing: isTopicDeleted && state == TableActive, Superseded: t.Superseded, CreatedLevel: t.CreatedLevel,
	}
	if len(t.Erasures) > 0 {
		info.ErasureAt = t.Erasures[0].RequestedAt
	}
	if t.PurgeAt == 0 {
		info.Problem = t.Problem
	}
	maps.Copy(info.Config, t.Config)
	return info, errors.Join(err, glueErr)
}

// DescribeTableRequest describes an Iceberg table, and how far it has read each partition. Only `table_id` finds a dropped table.
type DescribeTableRequest struct {
	TableID   store.TableID `json:"table_id" default:"" doc:"Exactly one of table_id, name and topic_name is required."`
	Name      string        `json:"name" default:"" maxlen:"1024"`
	TopicName string        `json:"topic_name" default:"" maxlen:"1024" doc:"Finds the tables of live topics only."`
}

// DescribeTableResponse has the table, and the partitions of its topic in order. A detached or dropped table has none.
type DescribeTableResponse struct {
	Error Code `json:"error"`
	TableInfo
	Partitions []TablePartition `json:"partitions"`

	DeleteRetentionMs int64 `json:"delete_retention_ms,omitzero" doc:"Only for an upsert table with gap_compacted: the topic's config."`
	CreatedAt         int64 `json:"created_at,omitzero" doc:"Only for an upsert table before its first commit: Unix ms of its creation."`

	HasLevel13        bool `json:"has_level_13,omitzero" doc:"The cluster has feature level 13 or later, so the table follows the rules of that level."`
	RemembersErasures bool `json:"remembers_erasures,omitzero" doc:"The topic has records that an erasure covers: see get-table-erasures."`
}

// TablePartition is a table's position in one partition.
type TablePartition struct {
	Partition    int32 `json:"partition"`
	Offset       int64 `json:"offset" doc:"The first offset that the table does not have, and that the log still has."`
	EndOffset    int64 `json:"end_offset" doc:"The last stable offset."`
	PendingSince int64 `json:"pending_since" doc:"Unix ms at which the record at offset was appended; 0 if the table is at end_offset."`
	PendingBytes int64 `json:"pending_bytes" doc:"An estimate, from the average size of the log's records."`
	Passed       int64 `json:"passed" doc:"Offsets that were deleted or compacted before the table received them."`
	GapFrom      int64 `json:"gap_from" doc:"The first offset of the latest such range."`
	GapTo        int64 `json:"gap_to" doc:"The offset after the latest such range."`

	GapCompacted bool `json:"gap_compacted,omitzero" doc:"Only for an upsert table: compaction, not deletion, caused the latest such range."`

	GapOffsets   int64              `json:"gap_offsets,omitzero" doc:"The offsets from offset to end_offset that restores have skipped; absent = 0."`
	LeaderEpochs store.LeaderEpochs `json:"leader_epochs,omitzero" doc:"Only in a restored or recovered cluster: see get-leader-epochs."`
}

// PendingOffsets returns how many offsets the table does not have yet, without the offset gaps of restores.
func (p *TablePartition) PendingOffsets() int64 { return p.EndOffset - p.Offset - p.GapOffsets }

// Validate requires exactly one way to find the table.
func (r *DescribeTableRequest) Validate(Limits) error {
	given := 0
	for _, isSet := range []bool{!r.TableID.IsZero(), r.Name != "", r.TopicName != ""} {
		if isSet {
			given++
		}
	}
	if given != 1 {
		return invalid("table_id", "exactly one of table_id, name and topic_name is required")
	}
	return nil
}

// Find returns the table that the request names, if it exists.
func (r *DescribeTableRequest) Find(tx *store.ReadTx) (id store.TableID, t store.Table, exists bool, err error) {
	switch {
	case r.Name != "":
		id, _, err = tx.TableByName(r.Name)
	case r.TopicName != "":
		topic, _, err := tx.TopicByName(r.TopicName)
		if err != nil {
			return id, t, false, err
		}
		return tableOfTopic(tx, topic)
	default:
		id = r.TableID
	}
	if err == nil {
		t, exists, err = tx.Table(id)
	}
	return id, t, exists, err
}

// Query reads one table, and for each partition its log and at most one batch.
func (r *DescribeTableRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	response := &DescribeTableResponse{Error: ResourceNotFound, Partitions: []TablePartition{}}
	id, t, exists, err := r.Find(tx)
	if err != nil || !exists {
		response.Config = map[string]string{}
		return response, err
	}
	response.Error = None
	response.HasLevel13 = rulesOf(tx).hasLevel13Tables()
	response.TableInfo, err = tableInfo(tx, id, &t)
	if err == nil {
		response.RemembersErasures, err = tx.HasErasures(t.TopicID)
	}
	if err != nil || response.State == TableDetached || t.PurgeAt != 0 {
		return response, err
	}
	topic, _, err := tx.Topic(t.TopicID)
	if err != nil {
		return response, err
	}
	explainsGaps := rulesOf(tx).explainsTableGaps() && topicconfig.TableMode.Of(t.Config) == topicconfig.ModeUpsert
	if explainsGaps && t.Version == 0 {
		response.CreatedAt = t.CreatedAt
	}
	return response, tx.LogsOfTopic(t.TopicID, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		p, err := tablePartition(tx, id, k.Partition, l)
		if explainsGaps && p.Passed > 0 && l.LogStartOffset <= p.GapFrom {
			p.GapCompacted = true
			response.DeleteRetentionMs = topicconfig.DeleteRetentionMs.Of(topic.Config)
		}
		response.Partitions = append(response.Partitions, p)
		return true, err
	})
}

func tablePartition(tx *store.ReadTx, id store.TableID, partition int32, l *store.Log) (TablePartition, error) {
	o, err := tx.TableOffset(id, partition)
	epochs := offsetGapsOf(tx, l)
	o = withGap(o, l.LogStartOffset, epochs)
	p := TablePartition{Partition: partition, Offset: max(o.Next, l.LogStartOffset), Passed: o.Passed, GapFrom: o.GapFrom, GapTo: o.GapTo}
	p.EndOffset = max(l.LastStableOffset(), p.Offset)
	p.LeaderEpochs = epochs
	p.GapOffsets = epochs.GapOffsets(p.Offset, p.EndOffset)
	if err != nil || p.Offset == p.EndOffset {
		return p, err
	}
	bytesPerOffset := l.ByteSize/max(1, l.OffsetsOutsideGaps(l.LogStartOffset, l.HighWatermark)) + 1
	p.PendingBytes = bytesPerOffset * l.OffsetsOutsideGaps(p.Offset, p.EndOffset)
	p.PendingSince, err = pendingSince(tx, l, p.Offset, o.PendingSince)
	return p, err
}
