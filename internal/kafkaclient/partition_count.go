package kafkaclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
)

// A line with a key names the partition count of its topic, so that produce can tell whether the key belongs elsewhere in the
// target. The count is a member of key_schema, because produce of release 0.4.0 rejects unknown fields of a line, but ignores
// what that one holds.
const partitionCountMember = "partition_count"

// withPartitionCount appends the count to the members of a key's schema, which is nil if the key was not decoded.
func withPartitionCount(schema any, partitions int) json.RawMessage {
	members, err := json.Marshal(schema)
	if err != nil || schema == nil {
		return fmt.Appendf(nil, "{%q:%d}", partitionCountMember, partitions)
	}
	return fmt.Appendf(members[:len(members)-1], ",%q:%d}", partitionCountMember, partitions)
}

// takePartitionCount removes the count from the key's schema, and returns it. It is 0 if the line has none.
func (f *DecodedFields) takePartitionCount() (int, error) {
	members, _ := f.KeySchema.(map[string]any)
	member, found := members[partitionCountMember]
	if !found {
		return 0, nil
	}
	count, _ := member.(float64)
	if count < 1 || count > math.MaxInt32 || count != math.Trunc(count) {
		return 0, errors.New("key_schema.partition_count: must be a whole number > 0")
	}
	delete(members, partitionCountMember)
	if len(members) == 0 {
		f.KeySchema = nil
	}
	return int(count), nil
}
