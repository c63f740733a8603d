package ops

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/store"
)

// FindBatchesToMergeRequest lists, per partition, the oldest batches that were merged `level` times (0 to 2). These are the
// batches that merge-batches can replace. A partition's list ends before a batch that is inline or in another program's
// object. An object is eligible if its key has the format of cpnode's brokers, with any cluster id, or starts with
// `key_prefix`.
//
//   - `shard` selects one of `shards` contiguous ranges of the live partitions. `min_count` omits partitions with fewer batches
//     at the level. With `by_position`, the shards are the ranges that the same number of brokers in a zone would lead.
//   - `after_file_id` skips leading batches. `max_file_id`, `max_timestamp`, `max_batches_per_partition` and
//     `max_bytes_per_partition` limit each list.
//   - A page ends after the partition at which it reaches 10,000 listed batches or `answer.max.rows` scanned rows. Pass
//     `next` as `after` until it is empty. Intermediate pages may be empty.
//   - `node_ids` lists the nodes whose brokers are active and share the merging.
type FindBatchesToMergeRequest struct {
	Level                  int32  `json:"level" default:"0" min:"0" doc:"How many times the batches were merged: 0, 1 or 2."`
	After                  string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	KeyPrefix              string `json:"key_prefix" default:"" maxlen:"1024" doc:"Objects with this prefix are treated like those of cpnode's brokers; empty = none."`
	Shard                  int32  `json:"shard" default:"0" min:"0" doc:"Which shard to scan; the live partitions are divided into shards contiguous ranges of equal length."`
	Shards                 int32  `json:"shards" default:"0" min:"0" doc:"0 = all partitions."`
	MinCount               int64  `json:"min_count" default:"0" min:"0" doc:"Only partitions with at least this many batches of the level."`
	AfterFileID            int64  `json:"after_file_id" default:"0" min:"0" doc:"Skip a partition's leading batches in files up to this one."`
	MaxFileID              int64  `json:"max_file_id" default:"0" min:"0" doc:"End before a batch in a later file; 0 = no limit."`
	MaxTimestamp           int64  `json:"max_timestamp" default:"0" min:"0" doc:"End before a batch that was appended later, in Unix ms; 0 = no limit."`
	MaxBatchesPerPartition int64  `json:"max_batches_per_partition" default:"0" min:"0" doc:"0 = only the response size limit applies."`
	MaxBytesPerPartition   int64  `json:"max_bytes_per_partition" default:"0" min:"0" doc:"End after the batch that exceeds this; 0 = no limit."`

	ByPosition bool `json:"by_position,omitzero" default:"false" doc:"Each shard is the range that one broker would lead in a zone with as many brokers as shards."`
}

// FindBatchesToMergeResponse is one page of the list. Next is empty on the last one. A page may be empty and
// still have a Next. No partition spans two pages.
type FindBatchesToMergeResponse struct {
	Partitions []PartitionToMerge `json:"partitions" doc:"By topic id and partition."`
	Files      []FileToMerge      `json:"files" doc:"The files of these batches."`
	Next       string             `json:"next"`
	NodeIDs    []string           `json:"node_ids" doc:"The nodes whose brokers are unfenced, and the names of transient brokers, by broker id or, with ranges, in the order of their ranges. These brokers share the merging."`
	MaxItems   int64              `json:"max_items" doc:"A number of items that both merge-batches and list-files accept."`

	Ranges int32 `json:"ranges,omitzero" doc:"Into how many ranges the brokers divide the first merge. Only without shards."`
}

// PartitionToMerge is a partition with at least one listed batch.
type PartitionToMerge struct {
	TopicID    store.TopicID  `json:"topic_id"`
	Partition  int32          `json:"partition"`
	Count      int64          `json:"count" doc:"The partition's batches at this level, whether listed or not."`
	LogBatches int64          `json:"log_batches" doc:"The partition's batches at all levels."`
	LogBytes   int64          `json:"log_bytes" doc:"The size of these batches."`
	Batches    []BatchToMerge `json:"batches" doc:"Consecutive, oldest first."`

	TopicPartitions int64 `json:"topic_partitions,omitzero" doc:"The topic's partition count."`
	LifetimeMs      int64 `json:"lifetime_ms,omitzero" doc:"How long retention is expected to keep a batch; absent = forever."`
	Compacted       bool  `json:"compacted,omitzero"`
}

// BatchToMerge is the location of the records of one batch.
type BatchToMerge struct {
	BatchID            int64 `json:"batch_id"`
	FileID             int64 `json:"file_id"`
	ByteOffset         int64 `json:"byte_offset"`
	ByteSize           int64 `json:"byte_size"`
	Offsets            int64 `json:"offsets" doc:"How many offsets the batch covers."`
	LogAppendTimestamp int64 `json:"log_append_timestamp"`
	TimestampType      int8  `json:"timestamp_type"`
	Magic              int8  `json:"magic"`
}

// FileToMerge names the object of a file.
type FileToMerge struct {
	FileID    int64  `json:"file_id"`
	ObjectKey string `json:"object_key"`
}

// mergePageBatches is the number of batches at which a page ends. The partition that reaches it is still completed.
const mergePageBatches = 10_000

// Validate checks the level, the shard and the cursor.
func (r *FindBatchesToMergeRequest) Validate(Limits) error {
	switch {
	case r.Level >= store.MergeLevels:
		return invalid("level", "must be below %d", store.MergeLevels)
	case r.Shard >= max(r.Shards, 1):
		return invalid("shard", "must be below shards")
	}
	_, err := parseLogPosition(r.After)
	return err
}

// logPosition is the cursor of a scan over all live logs.
type logPosition struct {
	key  store.LogKey // the last log visited; the partition is -1 at the start of a topic
	seen int64        // the number of live logs visited so far
}

// String formats p as the cursor in a response.
func (p logPosition) String() string {
	return fmt.Sprintf("%s:%d:%d", p.key.Topic, p.key.Partition, p.seen)
}

// parseLogPosition parses a cursor. The empty string is the position before the first log.
func parseLogPosition(text string) (logPosition, error) {
	if text == "" {
		return logPosition{key: store.LogKey{Partition: -1}}, nil
	}
	if parts := strings.Split(text, ":"); len(parts) == 3 {
		topic, badTopic := store.ParseTopicID(parts[0])
		partition, badPartition := strconv.ParseInt(parts[1], 10, 32)
		seen, badSeen := strconv.ParseUint(parts[2], 10, 62)
		if cmp.Or(badTopic, badPartition, badSeen) == nil && partition >= -1 && partition < math.MaxInt32 {
			return logPosition{store.LogKey{Topic: topic, Partition: int32(partition)}, int64(seen)}, nil
		}
	}
	return logPosition{}, invalid("after", "is not a position returned by a previous response")
}

// Query scans the live logs in order. A page ends once lim.AnswerRows rows of any kind have been read. No more than that many
// batches of one partition are read either.
func (r *FindBatchesToMergeRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	at, err := parseLogPosition(r.After)
	if err != nil {
		return nil, err
	}
	response := &FindBatchesToMergeResponse{Partitions: []PartitionToMerge{}, Files: []FileToMerge{}, NodeIDs: []string{},
		MaxItems: int64(min(lim.Batches, lim.ListedMaximum))}
	if err := listMergers(tx, response, r.Shards == 0); err != nil {
		return response, err
	}
	logs := tx.Meta().Totals.LiveLogs
	shards := int64(max(r.Shards, 1))
	s := mergeScan{request: r, tx: tx, response: response, maxRows: lim.AnswerRows, cursor: at, files: map[uint64]*scannedFile{},
		from: logs * int64(r.Shard) / shards, to: logs * int64(r.Shard+1) / shards}
	if r.Shard+1 >= r.Shards {
		// The last shard has no end, because the number of logs may have changed since the previous page.
		s.to = math.MaxInt64
	}
	if r.ByPosition {
		s.from = 0
		s.to = math.MaxInt64
	}
	if err := s.scanTopics(); !errors.Is(err, errScanEnded) {
		return response, err
	}
	return response, nil
}

// errScanEnded stops the nested scans of a mergeScan. It is not a failure.
var errScanEnded = errors.New("the page or the shard has ended")

// mergeScan holds the state of the scan that fills one page of find-batches-to-merge.
type mergeScan struct {
	request  *FindBatchesToMergeRequest
	tx       *store.ReadTx
	response *FindBatchesToMergeResponse
	maxRows  int

	from, to     int64 // the shard, as a range of ordinal numbers of live logs
	cursor       logPosition
	read, listed int // rows read, and batches listed
	files        map[uint64]*scannedFile
	batches      []BatchToMerge // shared by the partitions, to save allocations

	partitions int64     // the partition count of the current topic
	retention  Retention // that of the current topic
}

// scannedFile caches what a mergeScan knows about a file.
type scannedFile struct {
	key               string
	mergeable, listed bool // it is known to hold record batches; it is already in the response
}

// scanTopics finishes the topic in which the previous page ended, and then scans the topics after it.
func (s *mergeScan) scanTopics() error {
	t, ok, err := s.tx.Topic(s.cursor.key.Topic)
	if err != nil {
		return err
	}
	if ok && !t.Deleted {
		if err := s.scanLogs(&t); err != nil {
			return err
		}
	}
	return s.tx.Topics(s.cursor.key.Topic, func(id store.TopicID, t *store.Topic) (bool, error) {
		if err := s.advance(store.LogKey{Topic: id, Partition: -1}); err != nil || t.Deleted {
			return true, err
		}
		return true, s.scanLogs(t)
	})
}

// scanLogs visits the logs of the current topic t that follow the cursor.
func (s *mergeScan) scanLogs(t *store.Topic) error {
	s.retention = RetentionOf(t)
	s.partitions = max(t.Logs, t.Registrations)
	return s.tx.LogsOfTopic(s.cursor.key.Topic, s.cursor.key.Partition, s.visitLog)
}

// inShard reports whether the log at the cursor belongs to the requested shard. advance checks the upper end of the range.
func (s *mergeScan) inShard(k store.LogKey) bool {
	if r := s.request; r.ByPosition {
		return placement.Range(placement.Position(k.Topic, k.Partition, s.partitions), int(r.Shards)) == int(r.Shard)
	}
	return s.cursor.seen > s.from
}

// advance moves the cursor to a topic or a log. It returns errScanEnded if the shard or the page ends before that, and sets the
// response's Next in the latter case.
func (s *mergeScan) advance(to store.LogKey) error {
	switch {
	case s.cursor.seen >= s.to:
		return errScanEnded
	case s.read >= s.maxRows || s.listed >= mergePageBatches:
		s.response.Next = s.cursor.String()
		return errScanEnded
	}
	s.cursor.key = to
	s.read++
	return nil
}

// visitLog adds a partition to the response if it is in the shard and has enough batches to merge. It is the callback of a scan, and
// always returns true to continue it.
func (s *mergeScan) visitLog(k store.LogKey, l *store.Log) (bool, error) {
	if err := s.advance(k); err != nil || l.Deleted {
		return true, err
	}
	s.cursor.seen++
	count := l.BatchesOfLevel(int(s.request.Level))
	if count < max(s.request.MinCount, 1) || !s.inShard(k) {
		return true, nil
	}
	first := len(s.batches)
	err := s.listBatches(l)
	if last := len(s.batches); last > first {
		s.listed += last - first
		p := PartitionToMerge{TopicID: k.Topic, Partition: k.Partition,
			Count: count, LogBatches: l.Batches(), LogBytes: l.ByteSize, Batches: s.batches[first:last:last]}
		if meta := s.tx.Meta(); rulesOf(s.tx).mergesByRanges() {
			life := s.retention.Lifetime(l, meta.LastClockMs)
			p.TopicPartitions = s.partitions
			p.LifetimeMs = life.Ms
			p.Compacted = life.Compacted
		}
		s.response.Partitions = append(s.response.Partitions, p)
	}
	return true, err
}

// listBatches lists the oldest batches of l at the requested level. The list must have no gaps, so it ends at the first batch
// that cannot be merged or is beyond a limit of the request.
func (s *mergeScan) listBatches(l *store.Log) error {
	c := s.tx.LevelBatches(l, int(s.request.Level))
	r := s.request
	var listed, bytes int64
	for read := 0; read < s.maxRows && c.Next(); read++ {
		s.read++
		b := c.Batch()
		if exceeds(int64(b.FileID), r.MaxFileID) || exceeds(b.LogAppendTimestamp, r.MaxTimestamp) {
			break
		}
		f, err := s.fileOf(b)
		if err != nil || !f.mergeable {
			return err
		}
		if listed == 0 && int64(b.FileID) <= r.AfterFileID {
			continue
		}
		s.addBatch(b, f)
		listed++
		bytes += b.ByteSize
		if listed == r.MaxBatchesPerPartition || exceeds(bytes, r.MaxBytesPerPartition) {
			break
		}
	}
	return c.Err()
}

// exceeds reports whether n is above limit. A limit of 0 means none.
func exceeds(n, limit int64) bool { return limit > 0 && n > limit }

// fileOf returns what is known about the file that holds b. It reads each file once per page.
func (s *mergeScan) fileOf(b *store.Batch) (*scannedFile, error) {
	if f := s.files[b.FileID]; f != nil {
		return f, nil
	}
	f := &scannedFile{}
	s.files[b.FileID] = f
	inline, err := s.tx.IsInline(b)
	if err != nil || inline {
		return f, err
	}
	f.key, err = s.tx.ObjectKey(b.FileID)
	f.mergeable = holdsRecords(f.key, s.request.KeyPrefix)
	return f, err
}

// holdsRecords reports whether an object is known to hold Kafka record batches: a cpnode broker wrote it, or its key has the
// prefix that the caller vouches for.
func holdsRecords(key, prefix string) bool {
	return (prefix != "" && strings.HasPrefix(key, prefix)) || IsBrokerKey(key)
}

// addBatch adds a batch to the response, and its file unless that is already listed.
func (s *mergeScan) addBatch(b *store.Batch, f *scannedFile) {
	if !f.listed {
		f.listed = true
		s.response.Files = append(s.response.Files, FileToMerge{int64(b.FileID), f.key})
	}
	s.batches = append(s.batches, BatchToMerge{
		BatchID: int64(b.ID), FileID: int64(b.FileID), ByteOffset: b.ByteOffset, ByteSize: b.ByteSize,
		Offsets: b.LastOffset - b.BaseOffset + 1, LogAppendTimestamp: b.LogAppendTimestamp, TimestampType: b.TimestampType, Magic: b.Magic,
	})
}
