package server_test

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// repeatingStore has the same content under every key that begins with "row-". It notes the bytes read by key, so that a
// GET counts once even if it is hedged. A hedged GET may end after its request, and still counts for that one.
type repeatingStore struct {
	objectstore.Store
	content []byte
	mu      sync.Mutex
	read    map[string]int64
}

func (r *repeatingStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if !strings.HasPrefix(key, "row-") {
		return r.Store.Get(ctx, key)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return &notedBody{bytes.NewReader(r.content), r, r.read, key}, nil
}

type notedBody struct {
	*bytes.Reader
	store *repeatingStore
	read  map[string]int64
	key   string
}

func (b *notedBody) Close() error {
	b.store.mu.Lock()
	defer b.store.mu.Unlock()
	b.read[b.key] = max(b.read[b.key], b.Size()-int64(b.Len()))
	return nil
}

// take returns the GETs and their bytes since it was last called.
func (r *repeatingStore) take() (gets, size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, read := range r.read {
		gets, size = gets+1, size+read
	}
	r.read = map[string]int64{}
	return gets, size
}

// recordBatch has records of 100 bytes.
func recordBatch(records int32, timestamp int64) []byte {
	b := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: records - 1, FirstTimestamp: timestamp, MaxTimestamp: timestamp, ProducerID: -1, NumRecords: records,
	}
	for i := range records {
		r := kmsg.Record{OffsetDelta: i, Value: make([]byte, 90)}
		fields := r.AppendTo(nil)[1:]
		b.Records = append(kbin.AppendVarint(b.Records, int32(len(fields))), fields...)
	}
	const lengthEnd, checksumEnd = 12, 21
	b.Length = int32(len(b.AppendTo(nil)) - lengthEnd)
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// commitRows gives each partition of a new topic so many rows, with timestamps from 1 on.
func commitRows(t *testbed.Bed, s *server.Server, name string, partitions, rows int, size, records int64) {
	id := store.TopicID{byte(len(name))}
	_, err := s.Plane().CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: name, NumPartitions: int32(partitions)}}})
	require.NoError(t, err)
	var commits errgroup.Group
	for p := range partitions {
		commits.Go(func() (err error) {
			for i := 0; i < rows && err == nil; i++ {
				_, err = s.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("row-%s-%d-%d", name, p, i),
					Format: 1, FileSize: size, Batches: []ops.CommitBatch{{
						TopicID: id, Partition: int32(p), Magic: 2, ByteSize: size, LastOffset: records - 1,
						BatchMaxTimestamp: int64(1 + i), ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, LastSequence: -1,
						ByteOffset: 0, BaseOffset: 0, TimestampType: 0, BeginsProducer: false,
						TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0,
					}}})
			}
			return err
		})
	}
	require.NoError(t, commits.Wait())
}

func TestBrowsingReadsLittleOfALongLog(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: browses rows of 40,000 records")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		const timestamp, rowRecords = 1000, 40_000
		batch := recordBatch(100, timestamp)
		// The content is as large as a merged row.
		content := bytes.Repeat(batch, rowRecords/100)
		objects := &repeatingStore{Store: objectstore.NewMemory(nil), read: map[string]int64{}, content: content}
		c, rowBytes := t.NodeConfig(), int64(len(objects.content))
		c.Objects, c.KafkaAddr, c.DisabledWorkers = objects, "", []string{"merger"}
		s := t.StartReadyNode(c)
		commitRows(t, s, "long", 1, 250, rowBytes, rowRecords)
		commitRows(t, s, "small", 1, 300, int64(len(batch)), 100)
		commitRows(t, s, "partitioned", 100, 2, rowBytes, rowRecords)

		for _, c := range []struct {
			request           console.RecordsRequest
			first, gets, size int64 // without a first offset, the request must end at a bound
		}{
			{console.RecordsRequest{Topic: "long", Backward: true}, 9_999_999, 1, rowBytes},
			{console.RecordsRequest{Topic: "long", Offset: 5_012_345}, 5_012_345, 1, rowBytes},
			{console.RecordsRequest{Topic: "long", Since: 200}, 199 * rowRecords, 1, rowBytes},
			{console.RecordsRequest{Topic: "small", Backward: true}, 29_999, 1, int64(len(batch))},
			{console.RecordsRequest{Topic: "partitioned", Backward: true}, 2*rowRecords - 1, 16, 64 << 20},
			{console.RecordsRequest{Topic: "long", Filter: "absent"}, -1, 16, 64 << 20},
			{console.RecordsRequest{Topic: "small", Filter: "absent", Backward: true}, -1, 256, 256 * int64(len(batch))},
		} {
			page, what := browse(t, s, c.request), fmt.Sprintf("%+v", c.request)
			gets, size := objects.take()
			require.LessOrEqual(t, gets, c.gets, what)
			require.LessOrEqual(t, size, c.size, what)
			require.Positive(t, size, what)
			if c.first < 0 {
				require.True(t, page.Limited && page.Scanned > 0 && len(page.Rest) == 1, what)
				continue
			}
			require.Len(t, page.Records, 50, what)
			require.Equal(t, c.first, page.Records[0].Offset, what)
		}
	})
}

func TestBrowsingWithoutAnObjectStoreSaysSo(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.KafkaAddr, c.ObjectStore.Type = "", server.NoObjectStore
		s := t.StartReadyNode(c)
		commitRows(t, s, "elsewhere", 1, 1, 100, 1)
		require.Contains(t, browse(t, s, console.RecordsRequest{Topic: "elsewhere"}).Problem, "this node has no object store")
	})
}
