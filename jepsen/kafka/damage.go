package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Storage is what lies behind the brokers.
type Storage struct {
	Plane   api.ControlPlane
	Objects objectstore.Store
	Prefix  string // of the keys of the brokers' objects
}

// FragileFolder is the folder below Storage.Prefix of the objects that may be damaged before their commit.
const FragileFolder = "fragile/"

const (
	fragileWriter     = "fragile"
	fragilePartitions = 2
	objectEvery       = 250 * time.Millisecond
	damageEvery       = 6 // objects
)

// fragileTopics are by timestamp type. Batches with LogAppendTime get a new checksum when they are served or merged.
var fragileTopics = [...]string{"fragile", store.TimestampTypeLogAppend: "fragile-stamped"}

// damager writes and commits objects as a broker does, and damages some. The objects of real brokers would not do: they
// hold other topics too, and a merger might read them before the damage. Merged objects are damaged within rows of its topics.
type damager struct {
	Storage
	clients *Clients
	id      int
	logs    []*fragileLog
	objects int
	records int64

	mu    sync.Mutex      // also for the logs
	sound map[string]bool // keys of its objects without damage
	lost  map[string]bool
}

// fragileLog is a partition that only the damager writes to.
type fragileLog struct {
	topic         topicRef
	partition     int32
	timestampType int8
	end           int64
	damaged       []history.Damage
}

// placedBatch is a record batch in an object.
type placedBatch struct {
	log      *fragileLog
	from, to int   // bytes
	offset   int64 // of its first record
	records  int64
}

// object is the content of an object, nil if it is lost, with some or all of its batches.
type object struct {
	key     string
	content []byte
	batches []placedBatch
}

// damages take turns. Each changes an object, and returns the batches that it has hit.
var damages = []struct {
	name string
	do   func(*object) []placedBatch
}{
	{"truncated", func(o *object) []placedBatch {
		o.content = o.content[:rand.IntN(len(o.content))]
		return slices.DeleteFunc(slices.Clone(o.batches), func(b placedBatch) bool { return b.to <= len(o.content) })
	}},
	{"a flipped bit in a value", flip(func(size int) int { return size - 2 })}, // only the count of headers follows
	{"lost", func(o *object) []placedBatch { o.content = nil; return o.batches }},
	{"a flipped bit in a last offset delta", flip(func(int) int { return atLastDelta + 3 })},
	{"zeroed", func(o *object) []placedBatch { clear(o.content); return o.batches }},
	{"a flipped bit in a length", flip(func(int) int { return atLength + 3 })},
	{"a flipped bit", flip(rand.IntN)},
}

// flip changes one byte of the last batch, which has LogAppendTime, and of one other.
func flip(at func(size int) int) func(*object) []placedBatch {
	return func(o *object) []placedBatch {
		last := len(o.batches) - 1
		hit := slices.Compact([]placedBatch{o.batches[rand.IntN(last+1)], o.batches[last]})
		for _, b := range hit {
			o.content[b.from+at(b.to-b.from)] ^= 1 << rand.IntN(3)
		}
		return hit
	}
}

// AddDamage starts a writer of two topics whose objects are damaged, before and after merging, and a reader of them.
func (l *Load) AddDamage(ctx context.Context, storage Storage) error {
	d := &damager{Storage: storage, clients: l.clients, id: l.clients.Number(), sound: map[string]bool{}, lost: map[string]bool{}}
	for timestampType, name := range fragileTopics {
		topic, err := l.admin.ensureRef(ctx, history.Topic{Name: name, Partitions: fragilePartitions})
		if err != nil {
			return err
		}
		for p := range topic.partitions {
			d.logs = append(d.logs, &fragileLog{topic: topic, partition: p, timestampType: int8(timestampType)})
		}
		l.over.Go(func() { l.replay(topic) })
	}
	l.damager = d
	l.over.Go(func() {
		for l.wait(objectEvery) {
			if err := d.write(ctx); err != nil { // not l.working: the outcome of each commit must be known
				l.failed(err)
				return
			}
			if d.objects%(2*damageEvery) == 0 {
				d.damageMerged(ctx)
			}
		}
	})
	return nil
}

// write puts and commits an object with a batch of each partition.
func (d *damager) write(ctx context.Context) error {
	begin, first := d.clients.recorder.Now(), d.records
	o, request := d.newObject()
	sound := d.objects%damageEvery != 0
	if !sound {
		damage := damages[(d.objects/damageEvery-1)%len(damages)]
		d.note(o, damage.name, damage.do(o))
	}
	if o.content != nil {
		if err := insist(ctx, "the put of "+o.key, nil, o.putInto(d.Objects)); err != nil {
			return err
		}
	}
	err := insist(ctx, "the commit of "+o.key, nil, func(ctx context.Context) error {
		_, err := d.Plane.CommitFile(ctx, request)
		if errors.Is(err, &ops.Error{Code: ops.ObjectKeyFenced}) { // an earlier try was committed, and has been merged since
			return nil
		}
		return err
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sound[o.key], d.lost[o.key] = sound, o.content == nil
	for _, b := range o.batches {
		for ; b.log.end < b.offset+b.records; b.log.end, first = b.log.end+1, first+1 {
			d.clients.done(b.log.op(d.id, history.KafkaProduce, begin),
				&history.Produce{Writer: fragileWriter, Number: first, Idempotent: true}, &history.Produced{Offset: b.log.end}, err)
		}
	}
	return err
}

func (d *damager) newObject() (*object, *ops.CommitFileRequest) {
	d.objects++
	o := &object{key: fmt.Sprintf("%s%s%010d", d.Prefix, FragileFolder, d.objects)}
	request := &ops.CommitFileRequest{ObjectKey: o.key, Format: 1}
	for _, l := range d.logs {
		records := make([]kmsg.Record, 1+rand.IntN(3))
		for i := range records {
			records[i].Value = Value(fragileWriter, d.records)
			d.records++
		}
		batch, from := newBatch(records...), len(o.content)
		o.content = append(o.content, encode(batch)...)
		b := placedBatch{l, from, len(o.content), l.end, int64(len(records))}
		row := ops.PlainBatch(l.topic.id, l.partition, b.records).At(int64(from), int64(b.to-from)).Stamped(batch.MaxTimestamp)
		row.TimestampType = l.timestampType
		o.batches, request.Batches = append(o.batches, b), append(request.Batches, row)
	}
	request.FileSize = int64(len(o.content))
	return o, request
}

func (o *object) putInto(objects objectstore.Store) func(context.Context) error {
	return func(ctx context.Context) error {
		return objects.Put(ctx, o.key, bytes.NewReader(o.content), int64(len(o.content)))
	}
}

func (l *fragileLog) op(client int, name string, begin int64) *history.Record {
	return &history.Record{Client: client, Op: name, Logs: at(l.topic.name, l.partition), Invoke: begin}
}

// note writes down which records may be unreadable.
func (d *damager) note(o *object, how string, hit []placedBatch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range hit {
		damage := history.Damage{Object: o.key, How: how, From: b.offset, To: b.offset + b.records}
		b.log.damaged = append(b.log.damaged, damage)
		d.clients.done(b.log.op(d.id, history.KafkaDamage, d.clients.recorder.Now()), &damage, none{}, nil)
	}
}

// damageIn is a damage between two offsets.
func (d *damager) damageIn(l *fragileLog, from, to int64) (history.Damage, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, damage := range l.damaged {
		if damage.From < to && from < damage.To {
			return damage, true
		}
	}
	return history.Damage{}, false
}

// damageMerged flips a bit in one batch of a recent merged row, which must cost none of its other batches. It gives up at
// any error, which faults explain.
func (d *damager) damageMerged(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	l := d.logs[rand.IntN(len(d.logs))]
	found, err := d.Plane.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: partitionBytes, Objects: true,
		Requests: []ops.FindBatches{{TopicID: l.topic.id, Partition: l.partition,
			StartingOffset: max(0, l.end-2*replayRecent), MaxPartitionFetchBytes: partitionBytes}}})
	if err != nil {
		return
	}
	for _, row := range found.Responses[0].Batches {
		if _, damaged := d.damageIn(l, row.BaseOffset, row.LastOffset+1); damaged || !row.Merged {
			continue
		}
		if o := d.readRow(ctx, l, &row); o != nil {
			o.batches = o.batches[rand.IntN(len(o.batches)):][:1]
			d.note(o, "a flipped bit after merging",
				flip(func(size int) int { return []int{atLength + 3, atLastDelta + 3, rand.IntN(size)}[rand.IntN(3)] })(o))
			_ = o.putInto(d.Objects)(ctx)
		}
		return
	}
}

// readRow is the object of a row with that row's batches; nil if it cannot be read.
func (d *damager) readRow(ctx context.Context, l *fragileLog, row *ops.FoundBatch) *object {
	body, err := d.Objects.Get(ctx, row.ObjectKey)
	if err != nil {
		return nil
	}
	defer body.Close()
	o := &object{key: row.ObjectKey, content: make([]byte, row.ObjectSize)}
	if _, err := io.ReadFull(body, o.content); err != nil {
		return nil
	}
	b := placedBatch{log: l, to: int(row.ByteOffset), offset: row.BaseOffset}
	for end := int(row.ByteOffset + row.ByteSize); b.to < end; b.offset += b.records {
		b.from, b.records = b.to, int64(binary.BigEndian.Uint32(o.content[b.to+atLastDelta:]))+1
		if b.to += afterLength + int(binary.BigEndian.Uint32(o.content[b.from+atLength:])); b.to > end {
			return nil // the readers will say so
		}
		o.batches = append(o.batches, b)
	}
	return o
}
