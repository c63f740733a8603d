package store

import (
	"encoding/hex"
	"fmt"
	"slices"
)

// Row is one row of the state, decoded for people and tools. Each batch of a block is a Row of its own. Its JSON
// encoding has sorted keys, so dumps can be compared.
type Row struct {
	Bucket string         `json:"bucket"`
	Key    map[string]any `json:"key"`
	Value  map[string]any `json:"value"`
}

// Dump reads a state file that no process has open for writing. It calls head with the meta row, and then row for every
// other row, indexes included, bucket by bucket in key order. It stops at the first error, including one from head or
// row. An error in the file wraps ErrCorrupt or ErrSchema. Corrupt pages can make bbolt panic, so check the file in a
// child process first.
func Dump(path string, head func(Meta) error, row func(Row) error) error {
	return viewFile(path, func(tx *ReadTx) error {
		err := head(tx.meta)
		for b := bucketMeta + 1; b < bucketCount && err == nil; b++ {
			err = dumpBucket(tx, b, row)
		}
		return err
	})
}

// dumpBucket calls row for each decoded row of a bucket.
func dumpBucket(tx *ReadTx, b bucket, row func(Row) error) error {
	d := dumpTable[b]
	return tx.scan(b, nil, func(key, payload []byte) (bool, error) {
		wrongFixedSize := d.keySize > 0 && len(key) != d.keySize
		tooShort := len(key) < -d.keySize
		if wrongFixedSize || tooShort {
			return false, corrupt(b, key, "wrong length of key")
		}
		if b == bucketBatches {
			return true, dumpBlock(key, payload, row)
		}
		value, err := d.value(key, payload)
		if err != nil {
			return false, err
		}
		return true, row(Row{Bucket: b.String(), Key: d.key(key), Value: value})
	})
}

// values holds the decoded fields of a key or a payload, by name. In this package, a function xOfKey decodes a key for
// a dump, and a function xValues decodes a payload.
type values = map[string]any

// dumpTable holds the dump decoders of every bucket but meta and batches. A positive keySize is the exact length of the
// keys, a negative one is their minimum length, and 0 allows any length.
var dumpTable = [bucketCount]struct {
	keySize int
	key     func([]byte) values
	value   func(key, payload []byte) (values, error)
}{
	bucketTopics:        {topicKeySize, topicOfKey, topicValues},
	bucketTopicNames:    {0, func(k []byte) values { return values{"topic_name": string(k)} }, topicIDValues},
	bucketLogs:          {logKeySize, logOfKey, logValues},
	bucketDeletedLogs:   {deletedLogKeySize, deletedLogOfKey, noValues},
	bucketTrash:         {trashKeySize, trashOfKey, noValues},
	bucketBatches:       {batchKeySize, nil, nil},
	bucketBatchTimes:    {batchTimeKeySize, batchTimeOfKey, batchTimeValues},
	bucketFiles:         {fileKeySize, fileOfKey, fileValues},
	bucketFileKeys:      {0, objectOfKey, fileIDValues},
	bucketDeletingFiles: {deletingKeySize, deletingOfKey, noValues},
	bucketReplays:       {fileKeySize, fileOfKey, replayValues},
	bucketProducers:     {producerKeySize, producerOfKey, producerValues},
	bucketFences:        {0, objectOfKey, fenceValues},
	bucketFenceTimes:    {-fenceTimeKeyPrefix, fenceTimeOfKey, noValues},
	bucketBrokers:       {brokerKeySize, brokerOfKey, brokerValues},
	bucketRegistrations: {logKeySize, logOfKey, registrationValues},
	bucketReplicas:      {replicaKeySize, replicaOfKey, replicaValues},
	bucketSealProducers: {logKeySize, logOfKey, sealProducerValues},
	bucketEvents:        {eventKeySize, eventOfKey, eventValues},
	bucketGroups:        {-1, groupOfKey, groupValues},
	bucketGroupStates:   {groupStateKeySize, groupStateOfKey, groupStateValues},
	bucketGroupMembers:  {-groupStateKeySize, groupMemberOfKey, groupStateValues},
	bucketGroupConfigs:  {-1, groupOfKey, groupConfigValues},
	bucketGroupOffsets:  {groupOffsetKeySize, groupOffsetOfKey, groupOffsetValues},
	bucketAccess:        {0, func([]byte) values { return values{} }, accessValues},
	bucketLineage:       {0, func([]byte) values { return values{} }, lineageValues},
	bucketUsers:         {0, func(k []byte) values { return values{"name": string(k)} }, userValues},
	bucketACLs:          {0, aclOfKey, noValues},
	bucketQuotas:        {0, quotaOfKey, quotaValues},
	bucketInlineFiles:   {fileKeySize, fileOfKey, inlineFileValues},
	bucketInlineBytes:   {chunkKeySize, chunkOfKey, chunkValues},
	bucketGatheredFiles: {deletingKeySize, deletingOfKey, noValues},

	bucketTransactions:       {0, transactionOfKey, transactionValues},
	bucketOpenTransactions:   {-openTransactionKeyPrefix, openTransactionOfKey, noValues},
	bucketTransactionLogs:    {transactionLogKeySize, transactionLogOfKey, transactionLogValues},
	bucketUnstableOffsets:    {unstableKeySize, unstableOfKey, unstableValues},
	bucketAborts:             {abortKeySize, abortOfKey, abortValues},
	bucketTransactionGroups:  {-transactionGroupKeyPrefix, transactionGroupOfKey, noValues},
	bucketPendingOffsets:     {pendingKeySize, pendingOfKey, groupOffsetValues},
	bucketTransactionOffsets: {pendingKeySize, transactionOffsetOfKey, noValues},

	bucketFileUsage:  {0, usageOfKey, usageValues},
	bucketFilePlaces: {placesKeySize, placesOfKey, placesValues},
	bucketDeadFiles:  {deadFileKeySize, deadFileOfKey, noValues},

	bucketSharePartitions: {groupOffsetKeySize, groupOffsetOfKey, sharePartitionValues},
	bucketShareMembers:    {-groupStateKeySize, groupMemberOfKey, shareMemberValues},
	bucketShareClients:    {-1, shareClientOfKey, shareClientValues},

	bucketHolds:     {0, func([]byte) values { return values{} }, holdsValues},
	bucketSchemaIDs: {0, func([]byte) values { return values{} }, schemaIDValues},

	bucketDeletedUsers: {0, func(key []byte) values { return values{"name": string(key)} }, deletedUserValues},

	bucketIcebergTables:  {topicKeySize, tableOfKey, tableValues},
	bucketIcebergNames:   {0, func(key []byte) values { return values{"name": string(key)} }, tableIDValues},
	bucketIcebergTopics:  {topicKeySize, topicOfKey, tableIDValues},
	bucketIcebergOffsets: {logKeySize, tableOffsetOfKey, tableOffsetValues},

	bucketIcebergErasures: {erasureKeySize, erasureOfKey, topicErasureValues},
}

// dumpBlock calls row for each batch in a block.
func dumpBlock(key, payload []byte, row func(Row) error) error {
	logID, _ := decodeBatchKey(key)
	r := newBlockReader(key, payload)
	for r.next() {
		b := &r.batch
		v := values{
			"batch_id": b.ID, "last_offset": b.LastOffset, "file_id": b.FileID, "byte_offset": b.ByteOffset, "byte_size": b.ByteSize,
			"magic": b.Magic, "timestamp_type": b.TimestampType,
			"log_append_timestamp": b.LogAppendTimestamp, "batch_max_timestamp": b.BatchMaxTimestamp,
		}
		if b.AppendedFrom != 0 {
			v["appended_from"] = b.AppendedFrom
		}
		batchKey := values{"log_id": logID, "base_offset": b.BaseOffset}
		if err := row(Row{Bucket: bucketBatches.String(), Key: batchKey, Value: v}); err != nil {
			return err
		}
	}
	return r.err()
}

func topicOfKey(k []byte) values { return values{"topic_id": TopicID(k).String()} }

func logOfKey(k []byte) values {
	log := decodeLogKey(k)
	return values{"topic_id": log.Topic.String(), "partition": log.Partition}
}

// deletedLogOfKey decodes a key of the table deleted_logs for a dump.
func deletedLogOfKey(k []byte) values {
	key := logOfKey(k[8:])
	key["deleted_at"] = decodeTime(k)
	return key
}

// trashOfKey decodes a key of the table trash for a dump.
func trashOfKey(k []byte) values {
	return values{"purge_at": decodeTime(k), "topic_id": TopicID(k[8:]).String()}
}

// batchTimeOfKey decodes a key of the table batch_times for a dump.
func batchTimeOfKey(k []byte) values {
	return values{"log_id": decodeID(k), "level": k[8], "group": decodeID(k[9:])}
}

func fileOfKey(k []byte) values { return values{"file_id": decodeID(k)} }

func objectOfKey(k []byte) values { return values{"object_key": string(k)} }

// deletingOfKey decodes a key of the table deleting_files or gathered_files for a dump.
func deletingOfKey(k []byte) values {
	return values{"marked_for_deletion_at": decodeTime(k), "file_id": decodeID(k[8:])}
}

// producerOfKey decodes a key of the table producers for a dump.
func producerOfKey(k []byte) values {
	logID, id := decodeProducerKey(k)
	return values{"log_id": logID, "producer_id": id}
}

// fenceTimeOfKey decodes a key of the table fence_times for a dump.
func fenceTimeOfKey(k []byte) values {
	return values{"fenced_until": decodeTime(k), "object_key": string(k[fenceTimeKeyPrefix:])}
}

// noValues decodes the payload of an index whose keys hold all the information, which must be empty.
func noValues(key, payload []byte) (values, error) {
	if len(payload) > 0 {
		return nil, fmt.Errorf("%w: key %x: an index row has a payload", ErrCorrupt, key)
	}
	return values{}, nil
}

// topicIDValues decodes a payload of the table topic_names for a dump.
func topicIDValues(key, payload []byte) (values, error) {
	if len(payload) != topicKeySize {
		return nil, corrupt(bucketTopicNames, key, "wrong length of row")
	}
	return topicOfKey(payload), nil
}

// fileIDValues decodes a payload of the table file_keys for a dump.
func fileIDValues(key, payload []byte) (values, error) {
	if len(payload) != fileKeySize {
		return nil, corrupt(bucketFileKeys, key, "wrong length of row")
	}
	return fileOfKey(payload), nil
}

// topicValues decodes a topic for a dump. Optional fields appear only if they are set.
func topicValues(key, payload []byte) (values, error) {
	t, err := decodeTopic(key, payload)
	config := values{}
	for name, value := range t.Config {
		config[name] = value
	}
	v := values{"topic_name": t.Name, "origin": t.Origin.String(), "created_at": t.CreatedAt, "logs": t.Logs, "config": config}
	if t.Deleted {
		v["deleted_at"] = t.DeletedAt
	}
	if t.InTrash() {
		v["purge_at"] = t.PurgeAt
	}
	if t.OffsetsFeed {
		v["offsets_feed"] = true
	}
	if t.Pruned {
		v["pruned"] = true
	}
	if t.CompactedSince != 0 {
		v["compacted_since"] = t.CompactedSince
	}
	if t.ReplicationFactor != 0 {
		v["replication_factor"] = t.ReplicationFactor
	}
	if len(t.Replicas) > 0 {
		v["replicas"] = t.Replicas
	}
	if t.Migration != nil {
		v["migration"] = t.Migration
	}
	if len(t.Defaults) > 0 {
		defaults := values{}
		for name, value := range t.Defaults {
			defaults[name] = values{"value": value, "inherited": slices.Contains(t.Inherited, name)}
		}
		v["defaults"] = defaults
	}
	return v, err
}

// logValues decodes a log for a dump. Optional fields appear only if they are set.
func logValues(key, payload []byte) (values, error) {
	l, err := decodeLog(key, payload)
	v := values{
		"log_id": l.ID, "log_start_offset": l.LogStartOffset, "high_watermark": l.HighWatermark, "byte_size": l.ByteSize,
		"diskless_start_offset": l.DisklessStartOffset, "first_row": l.FirstRow, "next_row": l.NextRow,
	}
	if l.RemoteLogStartOffset != Absent {
		v["remote_log_start_offset"] = l.RemoteLogStartOffset
	}
	// This is a Raft index: that of the restored state after which an operator confirmed the log's tiered storage (TierDoubt.Index).
	// It is stored plus 1, so that 0 can mean never.
	if l.RemoteCleaned > 0 {
		v["remote_cleaned_after"] = l.RemoteCleaned - 1
	}
	if merged := mergedValues(&l); len(merged) > 0 {
		v["merged"] = merged
	}
	if epochs := l.LeaderEpochs(); len(epochs) > 0 {
		v["leader_epochs"] = epochs
	}
	if l.transactions != (logTransactions{}) {
		v["open_transactions"] = l.transactions.open
		v["last_stable_offset"] = l.LastStableOffset()
		v["aborts"] = l.transactions.aborts
	}
	// Only a log that was migrated from another Kafka cluster, or is being migrated, has a LogCopy.
	if l.copy != nil {
		v["copy"] = l.copy
	}
	if l.compaction != nil {
		v["compaction"] = l.compaction
	}
	if l.Batches() > 0 {
		v["earliest_batch_timestamp"] = l.EarliestBatchTimestamp
	}
	if l.Deleted {
		v["deleted_at"] = l.DeletedAt
	}
	return v, err
}

// mergedValues describes a log's lists above level 0 for a dump, by ascending level. Levels 4 (clean) and 5 (the
// running pass) belong to compaction.
func mergedValues(l *Log) []values {
	var lists []values
	for n := 1; n <= topLevel; n++ {
		if m := l.level(n); m.ID != 0 {
			lists = append(lists, values{
				"log_id": m.ID, "merges": n, "first_row": m.FirstRow, "next_row": m.NextRow, "end_offset": m.HighWatermark,
			})
		}
	}
	return lists
}

// batchTimeValues decodes a payload of the table batch_times for a dump.
func batchTimeValues(key, payload []byte) (values, error) {
	g, err := decodeTimeGroup(key, payload)
	return values{"max_timestamp": g.max, "base_offset": g.base}, err
}

// fileValues decodes a payload of the table files for a dump.
func fileValues(key, payload []byte) (values, error) {
	f, err := decodeFile(key, payload)
	v := values{
		"object_key": f.ObjectKey, "format": f.Format, "reason": f.Reason.String(), "state": f.State.String(),
		"uploader_broker_id": f.UploaderBrokerID, "committed_at": f.CommittedAt, "size": f.Size, "batch_count": f.BatchCount,
	}
	if f.State == FileDeleting || f.State == FileGathered {
		v["marked_for_deletion_at"] = f.MarkedForDeletionAt
	}
	if f.MarkedAtIndex > 0 {
		v["marked_at_index"] = f.MarkedAtIndex
	}
	return v, err
}

// replayValues decodes a payload of the table replays for a dump.
func replayValues(key, payload []byte) (values, error) {
	p, err := decodeReplay(key, payload)
	partitions := make([]values, len(p.Partitions))
	for i, part := range p.Partitions {
		partitions[i] = values{"first_offset": part.FirstOffset, "log_start_offset": part.LogStartOffset}
	}
	duplicates := make([]values, len(p.Duplicates))
	for i, d := range p.Duplicates {
		duplicates[i] = values{"batch": d.Batch, "assigned_offset": d.AssignedOffset, "timestamp": d.TimestampMs}
	}
	return values{
		"request_digest": hex.EncodeToString(p.Digest[:]), "clock": p.ClockMs, "partitions": partitions,
		"outcomes": hex.EncodeToString(p.Outcomes), "duplicates": duplicates,
	}, err
}

// producerValues decodes a payload of the table producers for a dump.
func producerValues(key, payload []byte) (values, error) {
	p, err := decodeProducer(key, payload)
	entries := make([]values, p.Count)
	for i, e := range p.Recent() {
		entries[i] = values{
			"base_sequence": e.BaseSequence, "last_sequence": e.LastSequence,
			"assigned_offset": e.AssignedOffset, "batch_max_timestamp": e.BatchMaxTimestamp,
		}
	}
	return values{"producer_epoch": p.Epoch, "updated_at": p.UpdatedAt, "entries": entries}, err
}

// fenceValues decodes a payload of the table fences for a dump.
func fenceValues(key, payload []byte) (values, error) {
	until, err := decodeFence(key, payload)
	return values{"fenced_until": until}, err
}
