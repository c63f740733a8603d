package kafka

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordBytes = 1 << 10

func megabytes(records int64) float64 { return float64(records) * recordBytes / mega }

func recordsIn(megabytes float64) int64 { return int64(megabytes * mega / recordBytes) }

// epoch is what stamps count from, so that they use the monotonic clock.
var epoch = time.Now()

func now() time.Duration { return time.Since(epoch) }

// stamp is how a record's value begins. The rest is random.
//
//	| sent: 8 | sequence: 8 | partition: 4 | producer: 4 |
type stamp struct {
	sent                time.Duration // since epoch
	sequence            int64         // among the producer's records in the partition
	partition, producer int32
}

func (s stamp) encode(value []byte) {
	binary.BigEndian.PutUint64(value, uint64(s.sent))
	binary.BigEndian.PutUint64(value[8:], uint64(s.sequence))
	binary.BigEndian.PutUint32(value[16:], uint32(s.partition))
	binary.BigEndian.PutUint32(value[20:], uint32(s.producer))
}

// decodeStamp takes a value of recordBytes.
func decodeStamp(value []byte) stamp {
	return stamp{
		sent: time.Duration(binary.BigEndian.Uint64(value)), sequence: int64(binary.BigEndian.Uint64(value[8:])),
		partition: int32(binary.BigEndian.Uint32(value[16:])), producer: int32(binary.BigEndian.Uint32(value[20:])),
	}
}

// recordPool has records with a value, to be used again once they are acknowledged.
var recordPool = sync.Pool{New: func() any {
	value := make([]byte, 0, recordBytes)
	for len(value) < recordBytes {
		value = binary.LittleEndian.AppendUint64(value, rand.Uint64())
	}
	return &kgo.Record{Value: value}
}}

// verifier checks that a consumer gets each record once, in its producer's order, at
// consecutive offsets.
type verifier struct {
	producers int
	offsets   []int64 // next, by partition
	sequences []int64 // next, by partition and producer
}

func newVerifier(partitions, producers int) *verifier {
	return &verifier{producers, make([]int64, partitions), make([]int64, partitions*producers)}
}

func (v *verifier) check(r *kgo.Record) (stamp, error) {
	if len(r.Value) != recordBytes || int(r.Partition) >= len(v.offsets) {
		return stamp{}, fmt.Errorf("partition %d, offset %d: unexpected record of %d bytes", r.Partition, r.Offset, len(r.Value))
	}
	s := decodeStamp(r.Value)
	if s.partition != r.Partition || s.producer < 0 || int(s.producer) >= v.producers {
		return s, fmt.Errorf("partition %d, offset %d: record of partition %d by producer %d", r.Partition, r.Offset, s.partition, s.producer)
	}
	offset, sequence := &v.offsets[r.Partition], &v.sequences[int(r.Partition)*v.producers+int(s.producer)]
	if r.Offset != *offset || s.sequence != *sequence {
		return s, fmt.Errorf("partition %d: record %d of producer %d at offset %d, expected record %d at offset %d",
			r.Partition, s.sequence, s.producer, r.Offset, *sequence, *offset)
	}
	*offset++
	*sequence++
	return s, nil
}
