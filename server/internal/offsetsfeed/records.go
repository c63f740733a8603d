package offsetsfeed

import (
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/store"
)

// Kafka's record types, which are the first two bytes of a key.
const offsetKeyType, groupKeyType = 1, 2

// offsetValueVersion is the newest that all readers know. Version 4 only adds the topic's id.
const offsetValueVersion = 3

// key is the decoded key of a record.
type key struct {
	group string
	partitionName
}

// partitionName is the partition of a committed offset. The value is zero in the key of the group's own record, since no topic has an empty
// name.
type partitionName struct {
	topic     string
	partition int32
}

// record is a record of the topic. A nil value is a tombstone.
type record struct {
	key
	value []byte
}

// recordOverhead is an upper bound for the size of a record in a batch, excluding the strings and the value.
const recordOverhead = 32

func (r *record) size() int { return recordOverhead + len(r.group) + len(r.topic) + len(r.value) }

// appendTo appends the key in Kafka's format: a group metadata key if the topic is empty, and otherwise an offset commit key.
func (k key) appendTo(b []byte) []byte {
	if k.topic == "" {
		return (&kmsg.GroupMetadataKey{Version: groupKeyType, Group: k.group}).AppendTo(b)
	}
	return (&kmsg.OffsetCommitKey{Version: offsetKeyType, Group: k.group, Topic: k.topic, Partition: k.partition}).AppendTo(b)
}

// decodeKey parses a record's key. ok is false for a key that this release does not write, and the feed ignores such a record.
func decodeKey(b []byte) (_ key, ok bool) {
	if len(b) < 2 || b[0] != 0 {
		return key{}, false
	}
	switch b[1] {
	case offsetKeyType:
		var k kmsg.OffsetCommitKey
		err := k.ReadFrom(b)
		return key{k.Group, partitionName{k.Topic, k.Partition}}, err == nil && k.Topic != ""
	case groupKeyType:
		var k kmsg.GroupMetadataKey
		err := k.ReadFrom(b)
		return key{group: k.Group}, err == nil
	}
	return key{}, false
}

// appendOffsetValue encodes the value of an offset record. offset is passed separately from row, because a migration may lower the offset.
func appendOffsetValue(b []byte, offset int64, row *store.GroupOffset) []byte {
	value := kmsg.OffsetCommitValue{
		Version: offsetValueVersion, Offset: offset, LeaderEpoch: row.LeaderEpoch, Metadata: row.Metadata, CommitTimestamp: row.CommittedAt,
	}
	return value.AppendTo(b)
}

// partitionOf returns the partition that Kafka chooses for a group: the absolute value of Java's String.hashCode, modulo the number of
// partitions. Compaction only works within a partition, so this mapping must never change.
func partitionOf(group string, partitions int) int32 {
	var hash int32
	for _, unit := range utf16.Encode([]rune(group)) {
		hash = 31*hash + int32(unit)
	}
	return max(hash, -hash, 0) % int32(partitions) // the lowest integer has no absolute value, and counts as 0
}
