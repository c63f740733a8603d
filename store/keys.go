package store

import "encoding/binary"

// Keys are big-endian and of fixed width (names and object keys come last), so
// that byte order is the order we scan in:
//
//	topics         | topic id 16 |
//	topic_names    | name ... |
//	logs           | topic id 16 | partition 4 |
//	deleted_logs   | deleted_at 8 | topic id 16 | partition 4 |
//	trash          | purge_at 8 | topic id 16 |
//	batches        | log id 8 | base offset 8 |
//	batch_times    | log id 8 | level 1 | group 8 |
//	files          | file id 8 |
//	file_keys      | object key ... |
//	deleting_files | marked_for_deletion_at 8 | file id 8 |
//	replays        | file id 8 |
//	producers      | log id 8 | producer id 8 |
//	fences         | object key ... |
//	fence_times    | fenced_until 8 | object key ... |
//	brokers        | broker id 4 |
//	registrations  | topic id 16 | partition 4 |
//	replicas       | broker id 4 | topic id 16 | partition 4 |
//	seal_producers | topic id 16 | partition 4 |
//	events         | index 8 |
//	groups         | 0 1 | group id ... |
//	group_states   | group 8 |
//	group_offsets  | group 8 | topic id 16 | partition 4 |
//
// A group's key starts with a 0 because bbolt forbids empty keys, and Kafka allows an empty group id. Times have their sign
// bit flipped, so that those before 1970 sort first. The tables meta, access, lineage, holds and schema_ids have a single
// row, under metaKey. The keys of the other tables are drawn in the files of those tables.
const (
	topicKeySize       = 16
	logKeySize         = 20
	deletedLogKeySize  = 28
	trashKeySize       = 24
	batchKeySize       = 16
	batchTimeKeySize   = 17
	fileKeySize        = 8
	deletingKeySize    = 16
	producerKeySize    = 16
	eventKeySize       = 8
	fenceTimeKeyPrefix = 8
	brokerKeySize      = 4
	replicaKeySize     = 24
	groupStateKeySize  = 8
	groupOffsetKeySize = 28
)

// appendTime appends a time in a form whose byte order is its numeric order, also for negative values.
func appendTime(b []byte, ms int64) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(ms)^1<<63)
}

func decodeTime(b []byte) int64 { return int64(binary.BigEndian.Uint64(b) ^ 1<<63) }

func appendLogKey(b []byte, k LogKey) []byte {
	b = append(b, k.Topic[:]...)
	return binary.BigEndian.AppendUint32(b, uint32(k.Partition))
}

func decodeLogKey(b []byte) (k LogKey) {
	copy(k.Topic[:], b)
	k.Partition = int32(binary.BigEndian.Uint32(b[topicKeySize:]))
	return k
}

// appendTrashKey appends a key of the table trash.
func appendTrashKey(b []byte, purgeAt int64, id TopicID) []byte {
	return append(appendTime(b, purgeAt), id[:]...)
}

// appendDeletedLogKey appends a key of the table deleted_logs.
func appendDeletedLogKey(b []byte, deletedAt int64, k LogKey) []byte {
	return appendLogKey(appendTime(b, deletedAt), k)
}

// appendBatchKey appends a key of the table batches.
func appendBatchKey(b []byte, logID uint64, baseOffset int64) []byte {
	return appendID(appendID(b, logID), uint64(baseOffset))
}

func decodeBatchKey(b []byte) (logID uint64, baseOffset int64) {
	return binary.BigEndian.Uint64(b), int64(binary.BigEndian.Uint64(b[8:]))
}

// appendBatchTimeKey appends a key of the table batch_times.
func appendBatchTimeKey(b []byte, logID uint64, level int, group uint64) []byte {
	b = binary.BigEndian.AppendUint64(b, logID)
	b = append(b, byte(level))
	return binary.BigEndian.AppendUint64(b, group)
}

// appendID appends an 8-byte id, offset or index to a key.
func appendID(b []byte, id uint64) []byte { return binary.BigEndian.AppendUint64(b, id) }

func decodeID(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// appendDeletingKey appends a key of the table deleting_files or gathered_files.
func appendDeletingKey(b []byte, markedAt int64, fileID uint64) []byte {
	return appendID(appendTime(b, markedAt), fileID)
}

// appendProducerKey appends a key of the table producers.
func appendProducerKey(b []byte, logID uint64, producerID int64) []byte {
	return appendID(appendID(b, logID), uint64(producerID))
}

func decodeProducerKey(b []byte) (logID uint64, producerID int64) {
	return binary.BigEndian.Uint64(b), int64(binary.BigEndian.Uint64(b[8:]))
}

// appendFenceTimeKey appends a key of the table fence_times.
func appendFenceTimeKey(b []byte, until int64, objectKey string) []byte {
	return append(appendTime(b, until), objectKey...)
}

func appendBrokerKey(b []byte, id int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(id)) }

func decodeBrokerKey(b []byte) int32 { return int32(binary.BigEndian.Uint32(b)) }

// appendReplicaKey appends a key of the table replicas.
func appendReplicaKey(b []byte, broker int32, k LogKey) []byte {
	return appendLogKey(appendBrokerKey(b, broker), k)
}

// groupKeyMark is the first byte of a group's key, which makes the key non-empty.
const groupKeyMark = 0

func appendGroupKey(b []byte, id string) []byte { return append(append(b, groupKeyMark), id...) }

func decodeGroupKey(b []byte) string { return string(b[1:]) }

// appendGroupOffsetKey appends a key of the table group_offsets or share_partitions.
func appendGroupOffsetKey(b []byte, k groupOffsetKey) []byte {
	return appendLogKey(appendID(b, k.group), k.log)
}

func decodeGroupOffsetKey(b []byte) groupOffsetKey {
	return groupOffsetKey{decodeID(b), decodeLogKey(b[groupStateKeySize:])}
}
