package read

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/broker/internal/migration/copier/copytest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func newCopied(t *testing.T) *harness {
	t.Parallel()
	h, id := newHarness(t, 0), store.TopicID{1}
	_, err := h.plane.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: id, TopicName: "t", NumPartitions: 1, SourceClusterID: "source", SourceTopicID: id},
	}})
	require.NoError(t, err)
	h.topics["t"] = &ops.TopicInfo{TopicID: id, TopicName: "t", Partitions: 1}
	_, err = h.plane.DeleteRecords(t.Context(),
		&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: id, Offset: copytest.LogStart, FollowsSource: true}}})
	require.NoError(t, err)
	object, commit := copytest.Log(id)
	commit.ObjectKey = h.put(object)
	_, err = h.plane.CommitCopy(t.Context(), commit)
	require.NoError(t, err)
	return h
}

func TestCopiedLogIsReadFromEveryOffset(t *testing.T) {
	const end = 40
	h := newCopied(t)
	require.Equal(t, kerr.OffsetOutOfRange.Code, h.patient(1).from(copytest.LogStart-1).ErrorCode)
	times := map[int64]int64{12: 1120, 13: 1130, 25: 1250, 29: -1, 30: -1, 31: 1320, 32: 1320, 34: 1340, 36: 1360}
	for from := int64(copytest.LogStart); from < end; from++ {
		for _, fetchBytes := range []int32{1, 1 << 20} {
			c, got := h.patient(1), map[int64]int64{}
			c.perPart, c.request.SessionEpoch = fetchBytes, noSession
			options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()}
			for fetches := 0; options.Offset < end; fetches++ {
				require.Less(t, fetches, end, "stuck at offset %d", options.Offset)
				fetched, next := kgo.ProcessFetchPartition(options, new(c.from(options.Offset)), kgo.DefaultDecompressor(), nil)
				require.NoError(t, fetched.Err)
				for _, r := range fetched.Records {
					require.Zero(t, r.LeaderEpoch, "the source's epoch is not served")
					got[r.Offset] = r.Timestamp.UnixMilli()
				}
				options.Offset = next
			}
			require.Equal(t, times, got, "from offset %d", from)
		}
		delete(times, from)
	}
}

func TestLookupInACopiedLog(t *testing.T) {
	h := newCopied(t)
	for time, want := range map[int64][2]int64{
		0: {12, 1120}, 1100: {12, 1120}, 1131: {23, 1230}, 1220: {23, 1230}, 1261: {27, 1270}, 1271: {31, 1320}, 1320: {31, 1320},
		1321: {34, 1340}, 1361: {-1, -1}, 1 << 40: {-1, -1}, MaxTimestamp: {36, 1360}, -2: {12, -1},
	} {
		require.Equal(t, want, h.lookUp(time), "time %d", time)
	}
}
