// Package commits registers direct code for the batches of commits and their results, which are most of what nodes send each other.
package commits

import (
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/cpnode/cpnode/api/internal/direct"
	"github.com/cpnode/cpnode/ops"
)

func init() {
	direct.Register(visitBatch)
	direct.Register(visitResult)
}

func visitBatch(w *direct.Walk, b *ops.CommitBatch) {
	w.Require(!b.BeginsProducer && b.TransactionalID == "" && !b.AddsPartition && !b.ChecksNumber && b.TransactionNumber == 0)
	direct.UUID(w, &b.TopicID)
	direct.Integer(w, &b.Partition)
	direct.Integer(w, &b.Magic)
	direct.Integer(w, &b.ByteOffset)
	direct.Integer(w, &b.ByteSize)
	direct.Integer(w, &b.BaseOffset)
	direct.Integer(w, &b.LastOffset)
	direct.Integer(w, &b.TimestampType)
	direct.Integer(w, &b.BatchMaxTimestamp)
	direct.Integer(w, &b.ProducerID)
	direct.Integer(w, &b.ProducerEpoch)
	direct.Integer(w, &b.BaseSequence)
	direct.Integer(w, &b.LastSequence)
}

func visitResult(w *direct.Walk, b *ops.CommittedBatch) {
	direct.UUID(w, &b.TopicID)
	direct.Integer(w, &b.Partition)
	direct.Constant(w, &b.Error, ops.None, encodedNone)
	direct.Integer(w, &b.AssignedBaseOffset)
	direct.Integer(w, &b.LogAppendTime)
	direct.Integer(w, &b.LogStartOffset)
	direct.Constant(w, &b.Duplicate, false, encodedFalse)
}

var (
	encodedNone  = append([]byte{msgpcode.FixedStrLow | byte(len(ops.None))}, ops.None...)
	encodedFalse = []byte{msgpcode.False}
)
