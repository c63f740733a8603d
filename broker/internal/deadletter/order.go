// Package deadletter makes the dead letters of share groups (KIP-1191). An [Order] names records of one partition, and sends the
// letters of as many as fit into one record batch to a [Topic]. Package share decides which records get letters, and repeats an order
// that has failed.
//
//	order.go   the Order, and what it needs of a topic
//	letter.go  the headers of a letter, and the batch of several
//	source.go  reads the keys and values that letters copy
//
// A letter goes without its copy if the record is gone, or the topic does not take it, so that one bad record holds up no others.
package deadletter

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

const (
	// Timeout is enough for one Send.
	Timeout = 30 * time.Second
	// readingTime is how long a batch that has letters waits for further copies, each of which may need a GET.
	readingTime = 2 * time.Second
	// fullBatchBytes ends a batch. Only a single letter may be larger.
	fullBatchBytes = 1 << 20
)

// ErrSourceDeleted means that the topic of an order's records no longer exists.
var ErrSourceDeleted = errors.New("the topic of the records was deleted")

// Settings are those of a group.
type Settings struct {
	// Topic is empty for a group without dead letters.
	Topic string
	// Copy gives a letter the key and the value of its record.
	Copy bool
}

// Topic is a dead-letter topic, as it is configured at one moment.
type Topic interface {
	// Limits are what its batches must keep to.
	Limits() Limits
	// Write returns once a batch is committed to a partition. If it rejects single records instead, it returns their indexes and
	// an error. After any other error the batch may be stored or not.
	Write(ctx context.Context, partition int32, batch recordbatch.Batch) (rejected []int32, _ error)
}

// Limits are the properties of a topic that shape its letters.
type Limits struct {
	Partitions    int32
	MaxBatchBytes int
	// Compacted says that each record needs a key, and that one without a value is deleted.
	Compacted bool
}

// Order asks for the letters of some records.
type Order struct {
	Settings
	Group string
	// Log is the partition of the records, in the topic of the name SourceTopic.
	Log         ops.LogRef
	SourceTopic string
	// Ranges ascend, and there is at least one.
	Ranges []Range
}

// Range is the offsets from First up to Next, which were given up in the same way.
type Range struct {
	First, Next   int64
	DeliveryCount int16
	// Cause is as in ops.ShareRun.DeadLetter.
	Cause int8
}

// Receipt says which letters of an order are stored: those of its offsets below Next.
type Receipt struct {
	Next    int64
	Letters int
	// NotCopied counts those of them that lack the copy which the order asked for.
	NotCopied int
}

// Send stores the first letters of the order, at least one, in the partition that Kafka would choose.
func (o *Order) Send(ctx context.Context, reader *read.Reader, topic Topic) (Receipt, error) {
	b := &batch{order: o, limits: topic.Limits()}
	if err := o.fill(ctx, reader, b); err != nil {
		return Receipt{}, err
	}
	for {
		rejected, err := topic.Write(ctx, o.Log.Partition%b.limits.Partitions, b.encode(time.Now()))
		if err == nil {
			return b.receipt(), nil
		}
		if !b.dropCopies(rejected) {
			return Receipt{}, err
		}
	}
}

// fill gives a batch its letters. It fails only if it has none, so an object that cannot be read holds up no earlier letter.
func (o *Order) fill(ctx context.Context, reader *read.Reader, b *batch) error {
	if !o.Copy {
		for offset, r := range o.offsets() {
			if !b.add(offset, r, nil) {
				break
			}
		}
		return nil
	}
	source := newSource(reader, o)
	defer source.close()
	soon, cancel := context.WithTimeout(ctx, readingTime)
	defer cancel()
	for offset, r := range o.offsets() {
		record, err := source.find(ctx, offset, b.limits.MaxBatchBytes)
		if err != nil && len(b.letters) == 0 {
			return err
		}
		if err != nil || !b.add(offset, r, record) {
			break
		}
		ctx = soon
	}
	return nil
}

// offsets yields each offset with its range.
func (o *Order) offsets() iter.Seq2[int64, *Range] {
	return func(yield func(int64, *Range) bool) {
		for i := range o.Ranges {
			for offset := o.Ranges[i].First; offset < o.Ranges[i].Next; offset++ {
				if !yield(offset, &o.Ranges[i]) {
					return
				}
			}
		}
	}
}
