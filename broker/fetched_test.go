package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/broker/internal/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// large makes a batch worth a part of its own.
func large(b *kmsg.RecordBatch) {
	b.Records = append(b.Records, bytes.Repeat([]byte("v"), apartBytes)...)
}

// looked is a fetch of so many partitions, each with two batches in one row, the first of them large in every other pair.
func looked(b *Broker, partitions int) *fetching {
	f := &fetching{broker: b, response: kmsg.NewPtrFetchResponse(), request: kmsg.NewPtrFetchRequest()}
	topic := kmsg.NewFetchResponseTopic()
	topic.Topic, topic.Partitions = "orders", make([]kmsg.FetchResponseTopicPartition, partitions)
	f.response.Topics = append(f.response.Topics, topic)
	for i := range partitions {
		p := &fetchedPart{answer: &f.response.Topics[0].Partitions[i], find: ops.FindBatches{MaxPartitionFetchBytes: math.MaxInt32}}
		p.answer.Partition, p.answer.RecordBatches = int32(i), []byte{}
		f.parts = append(f.parts, p)
		if i == 1 { // one without records
			continue
		}
		row := &ops.FoundBatch{BaseOffset: 100 * int64(i), TimestampType: int8(i % 2), LogAppendTimestamp: 1234}
		change := large
		if i%4 < 2 {
			change = nil
		}
		f.take(p, row, readRow{content: bytes.Join([][]byte{batchtest.Of(3, change), batchtest.Of(2, nil)}, nil)}, math.MaxInt)
	}
	return f
}

// The records go into the frame as if the answer held them.
func TestRecordsAreEncodedInTheirPlace(t *testing.T) {
	for version := int16(4); version <= apis[int16(kmsg.Fetch)].max; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			f := looked(&Broker{config: Config{MemoryBytes: 1 << 20}}, 4)
			answer := &fetched{FetchResponse: f.response, chosen: f.chosen, bytes: f.bytes, broker: f.broker}
			answer.SetVersion(version)
			parts := answer.parts(answer.AppendTo(make([]byte, frameSizeBytes)))
			require.Len(t, parts, 3, "one large batch is sent from where it lies")
			got := bytes.Join(parts, nil)

			for _, p := range f.parts {
				p.answer.RecordBatches = []byte{}
			}
			for _, c := range f.chosen {
				c.part.answer.RecordBatches = c.appendTo(c.part.answer.RecordBatches)
			}
			require.Equal(t, f.response.AppendTo(binary.BigEndian.AppendUint32(nil, uint32(len(got)-frameSizeBytes))), got)
			require.Len(t, f.chosen, 6)
			require.Equal(t, int64(203), recordbatch.Batch(f.parts[2].answer.RecordBatches[len(batchtest.Of(3, large)):]).BaseOffset())
		})
	}
}

// Where the answers of a broker fill its room, each still holds a batch, so that every client goes on.
func TestAnswersShareTheirRoom(t *testing.T) {
	b := &Broker{config: Config{MemoryBytes: int64(len(batchtest.Of(3, nil)))}}
	first := looked(b, 4)
	require.Len(t, first.chosen, 2)
	second := looked(b, 4)
	require.Len(t, second.chosen, 1)
	(&fetched{bytes: first.bytes, broker: b}).sent()
	(&fetched{bytes: second.bytes, broker: b}).sent()
	require.Zero(t, b.answering.Load())
}
