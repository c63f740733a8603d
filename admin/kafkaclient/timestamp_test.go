package kafkaclient

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATimestampKeepsItsYear(t *testing.T) {
	const headerAfterLength = 49
	const year2600, endOf9999 = 19880899200000, 253402300799999
	for written, read := range map[int64]int64{
		-1: -1, 0: 0, 1_800_000_000_001: 1_800_000_000_001, year2600: year2600, endOf9999: endOf9999, math.MaxInt64: -1,
	} {
		record := kmsg.Record{Length: 6}
		batch := kmsg.RecordBatch{Magic: 2, FirstTimestamp: written, NumRecords: 1, Records: record.AppendTo(nil)}
		batch.Length = int32(headerAfterLength + len(batch.Records))
		response := &kmsg.FetchResponseTopicPartition{RecordBatches: batch.AppendTo(nil)}
		options := kgo.ProcessFetchPartitionOpts{DisableCRCValidation: true}
		fetched, _ := kgo.ProcessFetchPartition(options, response, kgo.DefaultDecompressor(), nil)
		require.NoError(t, fetched.Err)
		require.Equal(t, read, TimestampMillis(fetched.Records[0]))
	}
}
