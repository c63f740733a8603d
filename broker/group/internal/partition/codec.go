package partition

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"
)

// A stored set is its topics, one after the other:
//
//	topic     | id 16 | length of name | name ... | count | partition ... |
//	partition | number - number before | epochs held 1 |
//
// Integers are unsigned varints.
const (
	topicBytes     = 16 + 2 + binary.MaxVarintLen32
	partitionBytes = 4 // enough for deltas below 2^21; larger deltas are too rare to matter
	// maxHeld caps the stored number of epochs for which a partition has been held. The cap makes Since later than the true value, which
	// only causes a very old commit to fail.
	maxHeld = 255
)

// Size returns an upper bound for the length of the encoding.
func (s Set) Size() (bytes int) {
	for t, partitions := range s.Topics() {
		bytes += topicBytes + len(t.Name) + len(partitions)*partitionBytes
	}
	return bytes
}

// Within truncates a member's target to the partitions that fit into the member's stored row. The result is the longest prefix of the set
// whose encoding fits in bytes. Each topic's header counts twice, because a row stores the assigned and the revoked partitions as two sets,
// and both sets may contain every topic.
func (s Set) Within(bytes int) Set {
	n := 0
	for t, partitions := range s.Topics() {
		bytes -= 2 * (topicBytes + len(t.Name))
		fit := min(len(partitions), max(0, bytes)/partitionBytes)
		n += fit
		bytes -= len(partitions) * partitionBytes
	}
	return s[:n:n]
}

// Encode encodes the set for a member with the given epoch. Each partition number is stored as the difference from the previous number.
// Since, the epoch at which the member got the partition, is stored relative to the given epoch.
func (s Set) Encode(epoch int32) (b []byte) {
	for t, partitions := range s.Topics() {
		b = kbin.AppendUvarint(append(b, t.ID[:]...), uint32(len(t.Name)))
		b = kbin.AppendUvarint(append(b, t.Name...), uint32(len(partitions)))
		var last int32
		for _, p := range partitions {
			b = append(kbin.AppendUvarint(b, uint32(p.Number-last)), byte(min(max(0, epoch-p.Since), maxHeld)))
			last = p.Number
		}
	}
	return b
}

// Decode is the inverse of Encode. Each topic has an id, a name and a partition count. Each partition has the difference from the previous
// number, and the number of epochs before epoch at which the member got the partition.
func Decode(data []byte, epoch int32) (Set, error) {
	var all []Partition
	r := kbin.Reader{Src: data}
	for len(r.Src) > 0 {
		t := &Topic{ID: r.Uuid()}
		t.Name = string(r.Span(int(r.Uvarint())))
		var number int32
		for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
			number += int32(r.Uvarint())
			all = append(all, Partition{t, number, epoch - int32(uint8(r.Int8()))})
		}
	}
	if !r.Ok() {
		return nil, errors.New("the partitions are truncated")
	}
	return Of(all), nil
}
