package store

import "cmp"

// Field names follow the JSON names of docs/operations.md. Times are Unix
// milliseconds (UTC), sizes are bytes, offsets are Kafka record offsets.

// Absent is how an offset or time that is not set is written in a row.
const Absent int64 = -1

// Origin says how a topic first appeared; it never changes.
type Origin uint8

// Codes on disk are append-only.
const (
	OriginDiskless Origin = 1
	OriginClassic  Origin = 2
	OriginCopy     Origin = 3 // migrated from another Kafka cluster
)

func (o Origin) String() string {
	switch o {
	case OriginClassic:
		return "classic"
	case OriginCopy:
		return "copy"
	}
	return "diskless"
}

// Topic is what is known of one topic id. Deleted topics keep their row, without
// the right to their name, until the last of their logs is purged.
type Topic struct {
	Name      string
	Origin    Origin
	CreatedAt int64
	Deleted   bool
	DeletedAt int64             // when Deleted
	Logs      int64             // log rows, live or soft-deleted
	Config    map[string]string // never changed in place

	Registrations int64 // registration rows; 0 when Deleted
	PurgeAt       int64 // from when on the purge may take it out of the trash; 0 when it is not there
	// CompactedSince is when the topic was marked for compaction; 0 without the mark. cleanup.policy alone does not say
	// that, since 0.2.0 accepted compact and promised to keep every record.
	CompactedSince int64
	// Defaults are the broker's defaults that the topic was created with, and Inherited, in order, those of their keys
	// that it has not set itself. Config has the values that apply. Neither is changed in place.
	Defaults  map[string]string
	Inherited []string
	// ReplicationFactor is only reported to clients; 0 if none was asked for.
	ReplicationFactor int16
	// Migration is nil unless the topic is a copy that still knows its source. It is never changed in place.
	Migration *Migration
}

// LogKey names one partition of one topic.
type LogKey struct {
	Topic     TopicID
	Partition int32
}

// Compare orders logs as the state does: by topic id, then by partition.
func (k LogKey) Compare(other LogKey) int {
	return cmp.Or(k.Topic.Compare(other.Topic), cmp.Compare(k.Partition, other.Partition))
}

// Log is one partition of a diskless topic.
type Log struct {
	ID                   uint64 // short internal id; keys of batches and producers begin with it
	LogStartOffset       int64
	HighWatermark        int64 // next offset to assign
	ByteSize             int64 // sum over the retained batches
	DisklessStartOffset  int64
	RemoteLogStartOffset int64 // Absent until reported
	Deleted              bool
	DeletedAt            int64 // when Deleted

	// RemoteCleaned says that an operator has vouched for what remote storage holds of
	// the log: 0 never, else 1 more than the TierDoubt.Index of that time.
	RemoteCleaned uint64

	// EarliestBatchTimestamp is the batch timestamp of the oldest retained
	// batch; meaningful only while Batches() > 0.
	EarliestBatchTimestamp int64

	// Batches of a log are numbered from 0 as they are appended; FirstRow is the
	// number of the oldest retained one that was not merged, NextRow that of the next.
	FirstRow, NextRow uint64
	// open is, per level of timestamp groups, the group that NextRow falls in.
	open [groupLevels]timeGroup
	// merged is the older batches, which were merged or compacted; nil without. Never changed in place.
	merged *mergedLists
	// epochs is nil unless the cluster was restored. Never changed in place.
	epochs *LeaderEpochs
	// compaction is nil unless the topic is or was compacted. Never changed in place.
	compaction *Compaction
	// copy is nil unless the log was part of a migration. Never changed in place.
	copy *LogCopy

	transactions logTransactions
}

// Batches is how many batches the log retains.
func (l *Log) Batches() int64 {
	all := int64(l.NextRow - l.FirstRow)
	if l.merged != nil {
		for i := range l.merged {
			all += int64(l.merged[i].next - l.merged[i].first)
		}
	}
	return all
}

// Batch is one retained record batch (or several, coalesced) in one object.
type Batch struct {
	ID                 uint64
	BaseOffset         int64
	LastOffset         int64
	FileID             uint64
	ByteOffset         int64
	ByteSize           int64
	Magic              int8
	TimestampType      int8 // 0 CreateTime, 1 LogAppendTime, -1 none
	LogAppendTimestamp int64
	BatchMaxTimestamp  int64
	// AppendedFrom is when the oldest record of a merged or compacted batch was appended; LogAppendTimestamp is that of
	// the newest. It is 0 for other batches, and for those merged below feature level 7.
	AppendedFrom int64
}

// TimestampTypeLogAppend is Kafka's code of LogAppendTime.
const TimestampTypeLogAppend = 1

// Timestamp is the time that retention and list-offsets go by: the broker's
// when the topic says LogAppendTime or the producer set none, else the producer's.
func (b *Batch) Timestamp() int64 {
	if b.TimestampType == TimestampTypeLogAppend || b.BatchMaxTimestamp == -1 {
		return b.LogAppendTimestamp
	}
	return b.BatchMaxTimestamp
}

// FileState says whether batches still refer to a file.
type FileState uint8

// Codes on disk are append-only.
const (
	FileUploaded FileState = 1
	FileDeleting FileState = 2
	FileInline   FileState = 3 // as uploaded, but its bytes lie in the state
	FileGathered FileState = 4 // it was inline, and its batches were gathered or deleted
)

func (s FileState) String() string {
	switch s {
	case FileDeleting:
		return "deleting"
	case FileInline:
		return "inline"
	case FileGathered:
		return "gathered"
	}
	return "uploaded"
}

// HasObject says whether a file in this state has an object in object storage.
func (s FileState) HasObject() bool { return s == FileUploaded || s == FileDeleting }

// FileReason says what made a file.
type FileReason uint8

// Codes on disk are append-only.
const (
	FileReasonProduce FileReason = 1 // a broker committed it with produced batches
	FileReasonMerge   FileReason = 2 // it holds records of older files again
	FileReasonMarker  FileReason = 3 // the end of a transaction; see CreateMarkerFile
)

func (r FileReason) String() string {
	switch r {
	case FileReasonMerge:
		return "merge"
	case FileReasonMarker:
		return "marker"
	}
	return "produce"
}

// File is one object in object storage.
type File struct {
	ID                  uint64
	ObjectKey           string
	Format              int64
	Reason              FileReason
	State               FileState
	UploaderBrokerID    int32
	CommittedAt         int64
	MarkedForDeletionAt int64 // when State is FileDeleting or FileGathered
	Size                int64
	BatchCount          int64  // batch rows that refer to it
	MarkedAtIndex       uint64 // of the log entry that marked it for deletion, if the cluster had an archive
}

// ReplayPartition is what a commit assigned in one distinct partition.
type ReplayPartition struct {
	FirstOffset    int64 // high watermark before the commit
	LogStartOffset int64
}

// Replay is what is needed to answer the identical commit again: the rest
// follows from the request itself.
type Replay struct {
	Digest     [16]byte // of the request
	ClockMs    int64
	Partitions []ReplayPartition // in order of first appearance in the request
	Outcomes   []byte            // one code a batch, owned by the operation; empty when all are alike
	Duplicates []ReplayDuplicate
}

// ReplayDuplicate is the stored answer to a batch that was a duplicate.
type ReplayDuplicate struct {
	Batch          int64 // index in the request
	AssignedOffset int64
	TimestampMs    int64
}

// ProducerEntry is one remembered batch of an idempotent producer.
type ProducerEntry struct {
	BaseSequence      int32
	LastSequence      int32
	AssignedOffset    int64
	BatchMaxTimestamp int64
}

// MaxProducerEntries is how many batches of a producer are remembered, as in
// Kafka's ProducerStateEntry.
const MaxProducerEntries = 5

// Producer is the state of one idempotent producer in one partition.
type Producer struct {
	Epoch     int16
	Count     int // entries in use
	Entries   [MaxProducerEntries]ProducerEntry
	UpdatedAt int64
}

// Remember adds e as the newest entry and forgets the oldest beyond five.
func (p *Producer) Remember(e ProducerEntry) {
	if p.Count == MaxProducerEntries {
		copy(p.Entries[:], p.Entries[1:])
		p.Count--
	}
	p.Entries[p.Count] = e
	p.Count++
}

// Recent is the remembered entries, oldest first.
func (p *Producer) Recent() []ProducerEntry { return p.Entries[:p.Count] }

// Totals counts rows, kept as they change, so that metrics cost nothing.
type Totals struct {
	Topics         int64 `json:"topics"` // live
	LiveLogs       int64 `json:"live_logs"`
	DeletedLogs    int64 `json:"deleted_logs"`
	Batches        int64 `json:"batches"`
	FilesUploaded  int64 `json:"files_uploaded"`
	FilesDeleting  int64 `json:"files_deleting"`
	Replays        int64 `json:"replays"`
	ProducerStates int64 `json:"producer_states"`
	Fences         int64 `json:"fences"`
	Brokers        int64 `json:"brokers"`
	Registrations  int64 `json:"registrations"`
	Leaderless     int64 `json:"leaderless"` // registrations without a leader
	// ByStage is the registrations of each Stage.
	ByStage [Stages]int64 `json:"registrations_by_stage"`

	Groups       int64 `json:"groups"`
	GroupOffsets int64 `json:"group_offsets"`

	FilesInline   int64 `json:"files_inline"`
	FilesGathered int64 `json:"files_gathered"`
	InlineBytes   int64 `json:"inline_bytes"`

	Transactions     int64 `json:"transactional_ids,omitzero"`
	OpenTransactions int64 `json:"open_transactions,omitzero"`
	Aborts           int64 `json:"aborts,omitzero"` // aborted transactions that are remembered, summed over logs
}

// TierDoubt says that the state was set back: what remote storage lists of a topic that is
// older may be of a time that the state has lost, and offsets do not tell.
type TierDoubt struct {
	Index     uint64 `json:"index"`      // of the last log entry in the state that was gone on from; 0 without doubt
	CreatedMs int64  `json:"created_ms"` // no topic in that state was created later
}

// Concerns says whether a log is in doubt: that of a topic created at createdMs, for which
// an operator last vouched as log.RemoteCleaned says.
func (d TierDoubt) Concerns(createdMs int64, log *Log) bool {
	return d.Index > 0 && createdMs <= d.CreatedMs && log.RemoteCleaned <= d.Index
}

// Meta is the one row that every transaction rewrites.
type Meta struct {
	SchemaVersion uint64
	FeatureLevel  uint64
	AppliedIndex  uint64
	AppliedTerm   uint64
	LastClockMs   int64
	LastFileID    uint64
	LastBatchID   uint64
	LastLogID     uint64
	LastEpoch     uint64 // epoch given last, to a broker or a group
	ClusterID     [16]byte
	Digest        Digest
	Totals        Totals
	LastEventSeq  uint64 // number of the newest event
	EventsFrom    uint64 // every event above this index is there
	EventHistory  uint64 // events kept; 0 is DefaultEventHistory
	Doubt         TierDoubt
	Ended         Ended
}

// SchemaVersion is the layout that this package reads and writes.
const SchemaVersion = 1
