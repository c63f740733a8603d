package kafkaclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
)

// A line with a key names the partition count of its topic, so that produce can tell whether the key belongs elsewhere in the
// target. Release 0.5.0 had the count only as a member of key_schema, so scripts still find it there if the key has a schema.
const partitionCountMember = "partition_count"

// withPartitionCount appends the count to the members of a key's schema.
func withPartitionCount(schema any, partitions int) any {
	members, err := json.Marshal(schema)
	if err != nil || schema == nil {
		return schema
	}
	return json.RawMessage(fmt.Appendf(members[:len(members)-1], ",%q:%d}", partitionCountMember, partitions))
}

// sourcePartitions returns the count that a line has in either place, or 0. Its own field takes precedence.
func (j *inputRecord) sourcePartitions() (int, error) {
	inSchema, err := j.takePartitionCount()
	switch {
	case err != nil || j.PartitionCount == nil:
		return inSchema, err
	case *j.PartitionCount < 1:
		return 0, errors.New("partition_count: must be a whole number > 0")
	}
	return int(*j.PartitionCount), nil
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
