package write

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// lateStore reads the body of its first upload a minute late, although the upload was canceled.
type lateStore struct {
	*objectstore.Memory
	puts atomic.Int32
}

func (s *lateStore) Put(_ context.Context, key string, body io.Reader, size int64) error {
	if s.puts.Add(1) == 1 {
		time.Sleep(time.Minute)
	}
	return s.Memory.Put(context.Background(), key, body, size)
}

func TestUploadThatLostToItsHedgeDoesNotStoreALaterObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		w.uploader.objects = &lateStore{Memory: w.store.Memory}
		var sent [][]byte
		for filler := range byte(2) {
			records := batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Records = bytes.Repeat([]byte{filler}, 1<<20) })
			sent = append(sent, records)
			w.Add(&Sender{}, []*Batch{{Log: ops.LogRef{TopicID: store.TopicID{1}}, Records: records,
				Deadline: time.Now().Add(time.Minute), Done: func(Result) {}}})
			time.Sleep(10 * time.Second)
		}
		time.Sleep(time.Minute)
		w.settle()
		for i, records := range sent {
			stored, err := objectstore.GetRange(t.Context(), w.store.Memory, w.plane.keys[i], 0, int64(len(records)))
			require.NoError(t, err)
			require.True(t, bytes.Equal(records, stored), "object %d has other bytes", i)
		}
	})
}

func TestObjectIsCopiedOnlyIfItsRequestsHaveMuchElse(t *testing.T) {
	const batchBytes = 100_000
	for requestBytes, isCopy := range map[int]bool{batchBytes + 100: false, 2 * batchBytes: true} {
		frame := buffers.New(requestBytes)
		records := frame.Bytes()[100:][:batchBytes]
		records[0] = 7
		o := &buffer{}
		o.add(&Batch{Records: records, Frame: frame})
		content := o.content(o.layOut()).Range(0, batchBytes)
		require.Equal(t, [][]byte{records}, content)
		require.Equal(t, isCopy, &content[0][0] != &records[0])
	}
}
