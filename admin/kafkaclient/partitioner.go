package kafkaclient

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// anyPartition is the partition of a record that names none.
const anyPartition = -1

// stickyBytes is how much goes to one partition before records without a key move on: the client library's default.
const stickyBytes = 64 << 10

// partitioner keeps the partition that a record names, and otherwise chooses as the Java client does.
type partitioner struct{}

// ForTopic implements kgo.Partitioner.
func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return topicPartitioner{kgo.UniformBytesPartitioner(stickyBytes, true, true, nil).ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

type topicPartitioner struct{ kgo.TopicBackupPartitioner }

// RequiresConsistency makes the library count unavailable partitions too, so that an index is a partition's number.
func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != anyPartition || p.TopicBackupPartitioner.RequiresConsistency(r)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner.
func (p topicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != anyPartition {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

// placement settles the partitions that the lines of an input name, and warns once of each kind of surprise.
type placement struct {
	topic                     string
	partitions                int32
	byKey                     kgo.TopicPartitioner
	warn                      func(string)
	warnedMissing, warnedHash bool
}

func newPlacement(topic string, partitions int, warn func(string)) *placement {
	return &placement{topic: topic, partitions: int32(max(partitions, 1)), byKey: kgo.StickyKeyPartitioner(nil).ForTopic(topic), warn: warn}
}

// place moves a record whose partition the topic lacks, so that a topic can be copied into a smaller one. The records
// of a key stay in order, and so do those without a key that were in one partition.
func (p *placement) place(line int64, r *kgo.Record) {
	switch {
	case r.Partition >= p.partitions:
		if !p.warnedMissing {
			p.warnedMissing = true
			p.warn(fmt.Sprintf("line %d: topic %s has no partition %d: such records are partitioned by key, or by that number modulo %d",
				line, p.topic, r.Partition, p.partitions))
		}
		r.Partition %= p.partitions
		if r.Key != nil {
			r.Partition = anyPartition
		}
	case r.Partition != anyPartition && r.Key != nil && !p.warnedHash:
		hashed := p.byKey.Partition(r, int(p.partitions))
		if hashed != int(r.Partition) {
			p.warnedHash = true
			p.warn(fmt.Sprintf("line %d: specifies partition %d, but Java's producer would write its key to partition %d of topic %s; "+
				"--partition -1 partitions all records by key", line, r.Partition, hashed, p.topic))
		}
	}
}
