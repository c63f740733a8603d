package mergetest

import (
	"encoding/binary"
	"math"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// EnableTransactions prepares the producer of Transact.
func (w *World) EnableTransactions() {
	request := &ops.InitProducerRequest{TransactionalID: "a", TimeoutMs: math.MaxInt32, ProducerID: -1, ProducerEpoch: -1}
	w.transactor = *w.Do(request).(*ops.InitProducerResponse)
}

// Transact leaves a record of so many bytes in each partition, and a marker behind it.
func (w *World) Transact(size int, inline bool) {
	all := make([]int, len(w.Written))
	for p := range all {
		all[p] = p
	}
	r := w.File(SourceKey(w.Commits), size, 0, all...)
	for i := range r.Batches {
		b := &r.Batches[i]
		b.TransactionalID = "a"
		b.AddsPartition = true
		b.ProducerID = w.transactor.ProducerID
		b.ProducerEpoch = w.transactor.ProducerEpoch
		b.BaseSequence = 0
		b.LastSequence = 0
	}
	if !inline {
		w.PutObject(r.ObjectKey, r.Bytes)
		r.Bytes = nil
	}
	w.Do(r)
	ended := w.Do(&ops.EndTransactionRequest{TransactionalID: "a",
		ProducerID: w.transactor.ProducerID, ProducerEpoch: w.transactor.ProducerEpoch,
		Commit: true, BumpEpoch: true}).(*ops.EndTransactionResponse)
	require.Equal(w.T, ops.None, ended.Error)
	w.transactor.ProducerID = ended.ProducerID
	w.transactor.ProducerEpoch = ended.ProducerEpoch
}

// VerifyPairs reads a partition from its objects: each record is there once, with a marker behind it.
func (w *World) VerifyPairs(partition int32) {
	offset := int64(0)
	for _, row := range w.Found(partition) {
		content := w.Content(row.ObjectKey)[row.ByteOffset:][:row.ByteSize]
		require.NoError(w.T, recordbatch.CheckRow(content, row.LastOffset-row.BaseOffset+1))
		for b, rest, ok := recordbatch.Cut(content); ok; b, rest, ok = recordbatch.Cut(rest) {
			require.Equal(w.T, offset%2 == 1, b.IsControl(), "offset %d", offset)
			if !b.IsControl() {
				require.EqualValues(w.T, offset/2, binary.BigEndian.Uint64(b[len(b)-8:]))
			}
			offset++
		}
	}
	require.Equal(w.T, 2*w.Written[partition], offset)
}
