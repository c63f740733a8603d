package kafkaclient

import (
	"fmt"
	"hash/maphash"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxOrderedKeys bounds the memory of a keyOrder to about 50 MB.
const maxOrderedKeys = 1 << 20

// checkCopy looks for what a record loses in its new topic: its age, the order of its key, or the meaning of its bytes.
func (in *Input) checkCopy(r *kgo.Record, line *inputRecord) error {
	if !r.Timestamp.IsZero() {
		in.warnIfExpired(r.Timestamp)
		in.warnOfKeyOrder(r, line)
	}
	if in.CheckSchemas == nil {
		return nil
	}
	kept := line.DecodedFields
	if in.EncodeKey != nil {
		kept.KeySchema = nil
	}
	if in.EncodeValue != nil {
		kept.ValueSchema = nil
	}
	return in.CheckSchemas(r, kept)
}

func (in *Input) warnIfExpired(timestamp time.Time) {
	if in.warnedOfTime {
		return
	}
	if reason := in.config.expiry(time.Since(timestamp)); reason != "" {
		in.warnedOfTime = true
		in.Warn(fmt.Sprintf("a record is from %s, and %s", timestamp.UTC().Format(time.RFC3339), reason))
	}
}

// warnOfKeyOrder is for a key whose records lie in several partitions of the source, as after partitions were added, and
// come together here. consume prints partitions in no order, so an old value may follow a new one. The copy goes on,
// because the source still has every record, and a stop would leave a part of them in the target.
func (in *Input) warnOfKeyOrder(r *kgo.Record, line *inputRecord) {
	if r.Key == nil || line.Partition == nil || *line.Partition == anyPartition || in.keyOrder.ended {
		return
	}
	if moves := in.placesAll || r.Partition == anyPartition || int(r.Partition) >= in.partitions; !moves {
		return
	}
	if len(in.keyOrder.newest) >= maxOrderedKeys {
		in.keyOrder = keyOrder{ended: true}
		in.Warn(fmt.Sprintf("after %d keys, it is no longer checked whether a key from two partitions keeps its order", maxOrderedKeys))
		return
	}
	newer, isLate := in.keyOrder.add(r.Key, keyOrigin{*line.Partition, r.Timestamp.UnixMilli()})
	if !isLate {
		return
	}
	const cure = "sort the lines with jq -sc 'sort_by(.timestamp)[]', or use --keep-partitions"
	disorder := fmt.Sprintf("a record from partition %d follows a newer one with the same key from partition %d", *line.Partition, newer)
	if in.config.hasPolicy("compact") {
		disorder += ", which compaction will delete"
	}
	in.keyOrder = keyOrder{ended: true}
	in.Warn(disorder + ", so the last value of such keys is an old one; " + cure)
}

// keyOrder remembers where the newest record of each key came from.
type keyOrder struct {
	newest map[uint64]keyOrigin // by the key's hash
	seed   maphash.Seed
	ended  bool // with a warning
}

type keyOrigin struct {
	partition int32
	timestamp int64
}

// add reports whether another partition had a newer record with the key. Within a partition, offsets decide.
func (o *keyOrder) add(key []byte, origin keyOrigin) (newerPartition int32, isLate bool) {
	if o.newest == nil {
		o.newest, o.seed = map[uint64]keyOrigin{}, maphash.MakeSeed()
	}
	hash := maphash.Bytes(o.seed, key)
	if last, seen := o.newest[hash]; seen && last.partition != origin.partition && last.timestamp > origin.timestamp {
		return last.partition, true
	}
	o.newest[hash] = origin
	return 0, false
}
