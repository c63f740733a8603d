package ops

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// CommitFileRequest assigns offsets to the batches of an uploaded object, in request order and in one log entry.
//
//   - `base_offset` and `last_offset` are the producer's values. Only their difference is used.
//   - A batch from an idempotent producer (`producer_id` and `producer_epoch` >= 0) is checked against that producer's last
//     five batches in the partition. A duplicate returns the original result with `duplicate: true`. A sequence gap returns
//     `OUT_OF_ORDER_SEQUENCE_NUMBER`, and a lower epoch `INVALID_PRODUCER_EPOCH`. A producer without state, or with a
//     higher epoch, must start at sequence 0.
//   - A duplicate's `log_append_time` is the `batch_max_timestamp` of the original. If that was -1 with `timestamp_type` 1,
//     it is the original's append time (feature level 7).
//   - `begins_producer: true` lets a producer without state start at any sequence, for example after its state expired
//     (feature level 4). Send it only when no earlier batch can still arrive, because that batch would be rejected
//     permanently. After a restore, it also lets a producer skip its lost batches, once in each partition.
//   - An identical request for the same key returns the original response with `replayed: true`, for one day
//     (`commit.replay.retention.ms`). Any other request for that key returns `OBJECT_KEY_CONFLICT`. A fenced key returns
//     `OBJECT_KEY_FENCED`.
//   - A rejected batch is not recorded. An object with no accepted batch is marked for deletion immediately. A request with
//     empty `batches` records nothing.
//   - A commit with `bytes` has no object: its records are inline (feature level 6). find-batches returns such batches only
//     with `inline: true`.
//   - A batch with a `transactional_id` joins the open transaction. Its partition must have been added
//     (`INVALID_TXN_STATE`), unless it has `adds_partition`. Id, epoch and partition are checked before the sequence.
//   - With `checks_number`, it is `INVALID_TXN_STATE` unless the id is at `transaction_number`. For transaction version 1,
//     read the number when the request arrives, so that what waits cannot join the next transaction (feature level 8).
type CommitFileRequest struct {
	ObjectKey        string        `json:"object_key" doc:"Key of the object in object storage."`
	Format           int64         `json:"format" default:"1" doc:"Layout of the object."`
	UploaderBrokerID int32         `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64         `json:"file_size" doc:"Size of the object in bytes."`
	Batches          []CommitBatch `json:"batches" doc:"Record batches, in the order in which offsets are assigned."`
	Bytes            Bytes         `json:"bytes,omitzero" default:"" doc:"Inline content, instead of an object: held in the state until it is flushed to object storage. Requires feature level 6."`
	Compression      string        `json:"compression,omitzero" default:"" doc:"zstd if bytes is compressed; file_size, at most 16 MiB, and the batches then describe the content before compression. Requires feature level 8."`
}

// CommitBatch is one record batch of an object, made by PlainBatch. BaseOffset and
// LastOffset are the producer's: only their difference counts.
type CommitBatch struct {
	TopicID           store.TopicID `json:"topic_id"`
	Partition         int32         `json:"partition" min:"0"`
	Magic             int8          `json:"magic" default:"2"`
	ByteOffset        int64         `json:"byte_offset"`
	ByteSize          int64         `json:"byte_size"`
	BaseOffset        int64         `json:"base_offset"`
	LastOffset        int64         `json:"last_offset"`
	TimestampType     int8          `json:"timestamp_type" default:"0"`
	BatchMaxTimestamp int64         `json:"batch_max_timestamp"`
	ProducerID        int64         `json:"producer_id" default:"-1"`
	ProducerEpoch     int16         `json:"producer_epoch" default:"-1"`
	BaseSequence      int32         `json:"base_sequence" default:"-1"`
	LastSequence      int32         `json:"last_sequence" default:"-1"`
	BeginsProducer    bool          `json:"begins_producer,omitzero" default:"false" doc:"For a producer unknown to the partition: start its history here, at any base_sequence. After a restore it also lets a known producer skip the batches that were lost, once."`
	TransactionalID   string        `json:"transactional_id,omitzero" default:"" maxlen:"1024" doc:"The batch is part of this id's transaction. Requires feature level 7."`
	AddsPartition     bool          `json:"adds_partition,omitzero" default:"false" doc:"Transaction version 2: the batch adds its partition to the transaction, and opens one if none is open."`
	ChecksNumber      bool          `json:"checks_number,omitzero" default:"false" doc:"The batch joins only the transaction of transaction_number. Requires feature level 8."`
	TransactionNumber int64         `json:"transaction_number,omitzero" default:"0" min:"0" doc:"That of the transaction which was open when the batch reached its broker."`
}

// CommitFileResponse answers a commit, batch by batch in the order of the request.
type CommitFileResponse struct {
	Batches []CommittedBatch `json:"batches"`
	// Replayed: the object key was committed before, this is that answer.
	Replayed bool `json:"replayed"`
}

// CommittedBatch is the answer to one batch.
type CommittedBatch struct {
	TopicID            store.TopicID `json:"topic_id"`
	Partition          int32         `json:"partition"`
	Error              Code          `json:"error"`
	AssignedBaseOffset int64         `json:"assigned_base_offset"`
	LogAppendTime      int64         `json:"log_append_time"`
	LogStartOffset     int64         `json:"log_start_offset"`
	Duplicate          bool          `json:"duplicate"`
}

// Validate refuses what would make the request wrong as a whole.
func (r *CommitFileRequest) Validate(lim Limits) error {
	if err := cmp.Or(checkNewObjectKey(r.ObjectKey, lim), atMost("batches", len(r.Batches), lim.Batches)); err != nil {
		return err
	}
	for i := range r.Batches {
		if err := r.Batches[i].validate(i); err != nil {
			return err
		}
	}
	return r.validateBytes()
}

// Begin logs the commit whole: it is never split.
func (r *CommitFileRequest) Begin(s Settings) Steps {
	c := commitFile{request: *r, coalesce: s.Coalesce, replayRetentionMs: s.ReplayRetentionMs, inlineBytes: s.InlineBytes}
	if !r.inline() { // the entry is one that earlier releases read
		c.request.Bytes = nil
		c.inlineBytes = 0
	}
	if r.inline() && r.FileSize > smallCommitBytes {
		c.inlineBytes -= c.inlineBytes / reservedPart
	}
	return &commitSteps{command: c}
}

// knownAt refuses at lower levels what their releases do not know.
func (r *CommitFileRequest) knownAt(tx *store.ReadTx) error {
	if err := needsLevel(tx, InlineLevel, "bytes", r.inline()); err != nil {
		return err
	}
	return cmp.Or(needsLevel(tx, InlineCompressionLevel, "compression", r.Compression != ""),
		r.batchNeeds(tx, GroupsLevel, "begins_producer", func(b CommitBatch) bool { return b.BeginsProducer }),
		r.batchNeeds(tx, TransactionsLevel, "transactional_id", func(b CommitBatch) bool { return b.TransactionalID != "" }),
		r.batchNeeds(tx, TransactionNumberLevel, "checks_number", func(b CommitBatch) bool { return b.ChecksNumber || b.TransactionNumber != 0 }))
}

// batchNeeds refuses, below a level, the first batch that uses a field.
func (r *CommitFileRequest) batchNeeds(tx *store.ReadTx, level uint64, field string, uses func(CommitBatch) bool) error {
	if tx.Meta().FeatureLevel >= level {
		return nil
	}
	i := slices.IndexFunc(r.Batches, uses)
	return needsLevel(tx, level, fmt.Sprintf("batches[%d].%s", i, field), i >= 0)
}

// commitSteps logs a commit unless its key is known or fenced already.
type commitSteps struct {
	command commitFile
	answer  *CommitFileResponse
}

func (s *commitSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if len(s.command.request.Batches) == 0 {
		s.answer = &CommitFileResponse{Batches: []CommittedBatch{}}
		return nil, nil
	}
	if err := s.command.request.knownAt(tx); err != nil {
		return nil, err
	}
	result, err := s.command.settled(tx, nowMs)
	if err != nil {
		return nil, err
	}
	if result == nil {
		return s.unlessDamaged()
	}
	if refused, ok := result.(*Error); ok {
		return nil, refused
	}
	s.Took(result)
	return nil, nil
}

// unlessDamaged keeps bytes that do not decompress out of the log, where the decoders of all later releases would have to
// agree on them.
func (s *commitSteps) unlessDamaged() (Command, error) {
	if _, refusal := s.command.request.content(); refusal != nil {
		return nil, refusal
	}
	return &s.command, nil
}

func (s *commitSteps) Took(result any) bool {
	s.answer = result.(*CommitFileResponse)
	return true
}

func (s *commitSteps) Answer() any { return s.answer }

// commitFile is the logged command.
type commitFile struct {
	request           CommitFileRequest
	coalesce          bool
	replayRetentionMs int64
	inlineBytes       int64

	logged []byte // the request as the entry has it, once that is known
}

func (*commitFile) Op() string { return "commit-file" }

func (c *commitFile) fields() []any {
	return []any{hashed{&c.request, &c.logged}, &c.coalesce, &c.replayRetentionMs, later{&c.inlineBytes}}
}

// Apply gives the batches their offsets in order. It is one pass: each batch is
// decided on what the ones before it left, which lives in the plan until all
// are decided, and written after.
func (c *commitFile) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	if result, err := c.settled(&tx.ReadTx, nowMs); err != nil || result != nil {
		return result, err
	}
	content, refusal := c.request.content()
	if refusal != nil {
		return refusal, nil
	}
	p := newCommitPlan(c, nowMs)
	defer p.release()
	answer := &CommitFileResponse{Batches: make([]CommittedBatch, len(c.request.Batches))}
	for i := range c.request.Batches {
		if err := p.decide(tx, i, &answer.Batches[i]); err != nil {
			return nil, err
		}
	}
	return answer, p.write(tx, content)
}
