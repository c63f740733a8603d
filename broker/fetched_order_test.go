package broker

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// A partition whose object was merged away is read after the others. Its records went to the place of theirs.
func TestRecordsStayWithTheirPartitionWhicheverIsReadFirst(t *testing.T) {
	t.Parallel()
	for _, version := range []int16{flexibleFetch - 1, flexibleFetch} {
		partitions := make([]kmsg.FetchResponseTopicPartition, 3)
		f := &fetched{FetchResponse: &kmsg.FetchResponse{Version: version, Topics: []kmsg.FetchResponseTopic{{Partitions: partitions}}}}
		for _, place := range []int{1, 2, 0} {
			part := &fetchedPart{place: place, answer: &partitions[place], bytes: 200}
			for offset := range 2 {
				f.chosen = append(f.chosen, chosenBatch{part, bytes.Repeat([]byte{byte(10*place + offset)}, 100), int64(offset), &ops.FoundBatch{}})
			}
		}
		sent := kmsg.FetchResponse{Version: version}
		require.NoError(t, sent.ReadFrom(f.AppendTo(nil)))
		for place, p := range sent.Topics[0].Partitions {
			require.Equal(t, []byte{byte(10 * place), byte(10*place + 1)}, []byte{p.RecordBatches[99], p.RecordBatches[199]})
		}
	}
}
