package ops

import (
	"cmp"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. A partition's seal is the offset
// from which this cluster assigns offsets in place of the source. See migration.go.

// CommitCopyRequest commits an object with records that were copied from the source of a migration. It appends rows at the
// source's offsets, with the transactions and producer states of their batches. A partition is `OFFSET_OUT_OF_RANGE` unless it
// begins at the high watermark, which the response reports, so a retry changes nothing. The result is `INVALID_REQUEST` once
// the copy has stopped or is sealed, and `POLICY_VIOLATION` with more than 10,000 open transactions.
//
// A copy is a topic that create-topics created with `source_cluster_id`. Its `migration` field holds one switch state for the
// whole topic. Other operations treat a copy as follows:
//
//   - create-topics with the source's ids follows configs and partitions, until the seal.
//   - delete-records with `follows_source` follows the log start. If that offset is beyond the end of the copy, the copy
//     continues at that offset without its open transactions.
//   - begin-switch raises `attempt`.
//   - commit-seal needs `attempt` as `leader_epoch`, the high watermark as the seal, and no open transaction. The last
//     partition seals the topic.
//   - override-switch with -1 aborts the switch of the whole topic, until it is sealed.
//   - commit-prefix-in-remote-storage sets the flag of the whole topic.
//   - Any other request that changes the copy's records or configs, or deletes the copy, returns `INVALID_REQUEST` before the
//     seal and during a revert. Retention waits.
type CommitCopyRequest struct {
	ObjectKey        string            `json:"object_key" default:"" doc:"Empty only if no partition has rows."`
	UploaderBrokerID int32             `json:"uploader_broker_id"`
	FileSize         int64             `json:"file_size" default:"0" min:"0"`
	Partitions       []CopiedPartition `json:"partitions" doc:"Each partition is stored completely or not at all."`
}

// CopiedPartition is a sequence of copied record batches of one partition, without a gap.
type CopiedPartition struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`

	BaseOffset        int64 `json:"base_offset" min:"0" doc:"The high watermark; lower only for a first batch that spans the log start."`
	SourceLeaderEpoch int32 `json:"source_leader_epoch" default:"-1" min:"-1" doc:"The leader epoch of the last batch; -1 = unchanged."`
	CaughtUp          bool  `json:"caught_up" default:"false" doc:"The rows, if any, reach the source's high watermark."`
	DirectWrite       bool  `json:"direct_write" default:"false" doc:"A producer has sent a batch directly to the source."`

	Rows           []CopiedRow         `json:"rows" default:"[]"`
	Transactions   []CopiedTransaction `json:"transactions" default:"[]" doc:"In order of offset."`
	ProducerStates []ProducerState     `json:"producer_states" default:"[]" doc:"The last batches of forwarded producers, oldest first."`
}

// CopiedRow is one or more whole record batches. Its offsets directly follow those of the previous row.
type CopiedRow struct {
	ByteOffset   int64 `json:"byte_offset" min:"0"`
	ByteSize     int64 `json:"byte_size" min:"1"`
	LastOffset   int64 `json:"last_offset" min:"0"`
	MaxTimestamp int64 `json:"max_timestamp"`
}

// CommitCopyResponse has one result for each partition, in request order.
type CommitCopyResponse struct {
	Partitions []CommittedCopy `json:"partitions"`
}

// CommittedCopy is the result for one partition. The error is OFFSET_OUT_OF_RANGE if the rows do not continue the log, as in a
// retry. It is INVALID_REQUEST if the log does not follow a source, and POLICY_VIOLATION if it has too many open transactions.
type CommittedCopy struct {
	Error         Code  `json:"error"`
	HighWatermark int64 `json:"high_watermark" doc:"Where the copy continues; -1 for an unknown partition."`
}

// maxCopiedOffset is the highest offset that can be copied. It leaves room for the markers of a forced switch.
const maxCopiedOffset = math.MaxInt64 / 2

// Validate rejects the whole request if its object key is invalid, it is too large, or one of its items is malformed.
func (r *CommitCopyRequest) Validate(lim Limits) error {
	rows := 0
	states := 0
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if field, problem := p.invalidField(r.FileSize); problem != "" {
			return invalid(fmt.Sprintf("partitions[%d].%s", i, field), "%s", problem)
		}
		rows += len(p.Rows)
		states += len(p.Transactions) + len(p.ProducerStates)
	}
	if rows > 0 || r.ObjectKey != "" {
		if err := checkNewObjectKey(r.ObjectKey, lim); err != nil {
			return err
		}
	}
	return cmp.Or(atMost("partitions", len(r.Partitions), lim.Batches), atMost("partitions[].rows", rows, lim.Batches),
		atMost("partitions[].transactions and producer_states", states, lim.Batches))
}

// invalidField returns the first invalid field of p and the rule that it violates, or empty strings.
func (p *CopiedPartition) invalidField(fileSize int64) (field, problem string) {
	end := p.BaseOffset
	for _, row := range p.Rows {
		switch {
		case row.LastOffset < end || row.LastOffset > maxCopiedOffset:
			return "rows", "last_offset must rise from base_offset on, and stay below 2^62"
		case row.ByteOffset < 0 || row.ByteSize < 1 || row.ByteSize > min(math.MaxInt32, fileSize-row.ByteOffset):
			return "rows", "each must be within file_size, and be smaller than 2 GiB"
		}
		end = row.LastOffset + 1
	}
	if len(p.Transactions) > MaxCopiedTransactions {
		return "transactions", fmt.Sprintf("must be at most %d", MaxCopiedTransactions)
	}
	next := p.BaseOffset
	for _, t := range p.Transactions {
		switch {
		case t.Kind != CopiedBegin && t.Kind != CopiedCommit && t.Kind != CopiedAbort:
			return "transactions", "kind must be begin, commit or abort"
		case t.ProducerID < 0 || t.Offset < next || t.Offset >= end:
			return "transactions", "each needs a producer id, and offsets must rise within the rows"
		}
		next = t.Offset + 1
	}
	for _, s := range p.ProducerStates {
		if s.AssignedOffset < p.BaseOffset || s.AssignedOffset >= end {
			return "producer_states", "assigned_offset must be within the rows"
		}
	}
	return "", ""
}

// Begin returns steps that log the commit as one entry.
func (r *CommitCopyRequest) Begin(Settings) Steps { return &copySteps{command: commitCopy{*r}} }

// copySteps always logs its command. Even an object whose rows are all rejected needs a file, so that it gets deleted.
type copySteps struct {
	command  commitCopy
	response any
}

// Next always returns the command.
func (s *copySteps) Next(*store.ReadTx, int64) (Command, error) { return &s.command, nil }

func (s *copySteps) Took(result any) bool {
	s.response = result
	return true
}

func (s *copySteps) Answer() any { return s.response }

// commitCopy is the log command of commit-copy.
type commitCopy struct{ request CommitCopyRequest }

func (*commitCopy) Op() string { return "commit-copy" }

func (c *commitCopy) fields() []any { return []any{&c.request} }

// Apply appends the rows of each partition in order, and records the object as a file.
func (c *commitCopy) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	r := &c.request
	w := copyWriter{tx: tx, nowMs: nowMs}
	if r.ObjectKey != "" {
		if rejection, err := w.openFile(r); err != nil || rejection != nil {
			return rejection, err
		}
	}
	results, err := mapItems(r.Partitions, w.commitPartition)
	if err == nil && w.file.ID != 0 {
		err = w.closeFile()
	}
	return &CommitCopyResponse{Partitions: results}, err
}

// copyWriter holds the state of one call of commitCopy.Apply.
type copyWriter struct {
	tx       *store.WriteTx
	nowMs    int64
	repeated bool       // the object key was committed before
	file     store.File // its ID is 0 unless the object is new
	added    store.NewBatches
}

// openFile prepares the file for a new object, or finds that the key was committed before. It rejects a fenced key.
func (w *copyWriter) openFile(r *CommitCopyRequest) (rejection *Error, err error) {
	if _, w.repeated, err = w.tx.FileByKey(r.ObjectKey); err != nil || w.repeated {
		return nil, err
	}
	// A fence applies for as long as it is stored, even after its deadline. The records can be copied again under a new key, so
	// there is no need to trust the clock.
	if _, fenced, err := w.tx.Fence(r.ObjectKey); err != nil || fenced {
		return keyFenced(r.ObjectKey), err
	}
	w.file = store.File{
		ID: w.tx.NextFileID(), ObjectKey: r.ObjectKey, Format: 1, Reason: store.FileReasonProduce,
		UploaderBrokerID: r.UploaderBrokerID, CommittedAt: w.nowMs, Size: r.FileSize,
	}
	return nil, nil
}

// closeFile stores the new file. It needs no replay data, because a retry learns the high watermark from the log.
func (w *copyWriter) closeFile() error {
	if err := w.tx.CreateFile(w.file, store.Replay{ClockMs: w.nowMs}); err != nil {
		return err
	}
	return w.tx.TrackFile(&w.file, &w.added)
}

// commitPartition appends the rows of one partition, if the log follows its source and they continue it.
func (w *copyWriter) commitPartition(p *CopiedPartition) (CommittedCopy, error) {
	key := store.LogKey{Topic: p.TopicID, Partition: p.Partition}
	row, ok, err := w.tx.LiveLog(key)
	if err != nil || !ok {
		return CommittedCopy{UnknownTopicOrPartition, -1}, err
	}
	follows, err := followsSource(&w.tx.ReadTx, key, &row)
	switch {
	case err != nil || !follows:
		return CommittedCopy{InvalidRequest, row.HighWatermark}, err
	case w.repeated || !p.continuesLog(&row):
		return CommittedCopy{OffsetOutOfRange, row.HighWatermark}, nil
	case row.OpenTransactions() > MaxCopiedTransactions:
		return CommittedCopy{PolicyViolation, row.HighWatermark}, nil
	}
	l := &keyedLog{key, row}
	err = w.write(l, p)
	return CommittedCopy{None, l.HighWatermark}, err
}

// continuesLog reports whether the rows start where l ends.
//
// There is one exception. Kafka's log start offset may lie inside a batch, so the first row after the copy has skipped to that
// offset may begin below the high watermark.
func (p *CopiedPartition) continuesLog(l *store.Log) bool {
	if p.BaseOffset >= l.HighWatermark || len(p.Rows) == 0 {
		return p.BaseOffset == l.HighWatermark
	}
	skipped := l.Batches() == 0 && copyOf(l).CaughtUpAt == 0
	return skipped && p.Rows[0].LastOffset >= l.HighWatermark
}

// write appends the rows of p to l, applies its transactions and producer states, and stores the log.
func (w *copyWriter) write(l *keyedLog, p *CopiedPartition) error {
	// This lowers the high watermark only in the exceptional case of continuesLog.
	l.HighWatermark = p.BaseOffset
	if err := each(p.Rows, func(row CopiedRow) error { return w.appendRow(l, row) }); err != nil {
		return err
	}
	if err := each(p.Transactions, func(t CopiedTransaction) error { return t.apply(w.tx, l) }); err != nil {
		return err
	}
	if err := each(p.ProducerStates, func(s ProducerState) error { return w.rememberBatch(l.ID, s) }); err != nil {
		return err
	}
	return l.updateCopy(w.tx, func(c *store.LogCopy) {
		if p.SourceLeaderEpoch >= 0 {
			c.SourceLeaderEpoch = p.SourceLeaderEpoch
		}
		if p.CaughtUp || c.CaughtUpAt == 0 {
			c.CaughtUpAt = w.nowMs
		}
		if p.DirectWrite {
			c.DirectWriteAt = w.nowMs
		}
	})
}

// appendRow appends one copied row to l. Its timestamp type is always CreateTime, because with LogAppendTime a fetch would
// overwrite the source's timestamps.
func (w *copyWriter) appendRow(l *keyedLog, row CopiedRow) error {
	w.file.BatchCount++
	w.added.Add(l.key, row.LastOffset, row.ByteSize)
	return w.tx.AppendBatch(&l.Log, store.Batch{
		FileID: w.file.ID, ByteOffset: row.ByteOffset, ByteSize: row.ByteSize, Magic: 2,
		LogAppendTimestamp: w.nowMs, BatchMaxTimestamp: row.MaxTimestamp,
	}, row.LastOffset+1-l.HighWatermark)
}

// rememberBatch adds a copied batch to the state of its producer. It checks no sequence, since the source has accepted the batch.
func (w *copyWriter) rememberBatch(logID uint64, s ProducerState) error {
	p, known, err := w.tx.Producer(logID, s.ProducerID)
	if err != nil {
		return err
	}
	if !known || p.Epoch != s.ProducerEpoch {
		p = store.Producer{Epoch: s.ProducerEpoch}
	}
	p.Remember(s.entry())
	p.UpdatedAt = w.nowMs
	return w.tx.PutProducer(logID, s.ProducerID, p)
}
