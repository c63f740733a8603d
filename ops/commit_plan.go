package ops

import (
	"math"
	"sync"

	"github.com/cpnode/cpnode/store"
)

// commitPlan holds the changes of one commit while its batches are decided. Each batch sees the effects of those before it, so
// one commit may hold consecutive batches of a producer, or a batch and its duplicate. write then stores the rows, logs,
// producers and file. Only the bookkeeping of transactions is written earlier: see txnMembership.join.
type commitPlan struct {
	cmd         *commitFile
	closedTopic store.TopicID // the offsets feed, if the commit may not write it; otherwise zero
	nowMs       int64

	partitions     []commitPartition    // in order of first appearance in the request
	partitionIndex map[store.LogKey]int // index into partitions
	producers      []commitProducer
	producerIndex  map[producerRef]int // index into producers
	rows           []commitRow         // the batch rows to append, in request order
	replay         store.Replay        // what is stored in order to respond to a retry
}

// commitPartition is the state of one partition during a commit.
type commitPartition struct {
	key         store.LogKey
	log         store.Log
	exists      bool  // the log exists and is not deleted
	closed      bool  // a migration forbids writes by clients, or it belongs to the offsets feed
	firstOffset int64 // the high watermark before the commit
	nextOffset  int64 // the next offset to assign
	bytes       int64 // the size of the log, including the accepted batches
}

// commitProducer is the state of one idempotent producer in one partition during a commit.
type commitProducer struct {
	ref   producerRef
	state store.Producer
	known bool // it has a state, either stored or created by this commit
	dirty bool // the state has changed and must be written
}

// commitRow is one row of the batch table that is to be written. It covers one record batch, or several coalesced ones.
type commitRow struct {
	partIndex int // index into commitPlan.partitions
	batch     store.Batch
	offsets   int64 // the number of offsets that it covers
}

// commitPlans recycles plans with their maps and slices, because commits are by far the most frequent entries.
var commitPlans = sync.Pool{New: func() any {
	return &commitPlan{partitionIndex: map[store.LogKey]int{}, producerIndex: map[producerRef]int{}}
}}

// newCommitPlan returns an empty plan. The caller must call release when it is done.
func newCommitPlan(cmd *commitFile, closedTopic store.TopicID, nowMs int64) *commitPlan {
	p := commitPlans.Get().(*commitPlan)
	p.cmd = cmd
	p.closedTopic = closedTopic
	p.nowMs = nowMs
	return p
}

// release empties the plan and returns it to the pool. Nothing may survive into the next commit: which plan a node gets from the
// pool is arbitrary, so leftovers would make the nodes diverge.
func (p *commitPlan) release() {
	clear(p.partitionIndex)
	clear(p.producerIndex)
	p.cmd = nil
	p.partitions = p.partitions[:0]
	p.producers = p.producers[:0]
	p.rows = p.rows[:0]
	p.replay = store.Replay{Partitions: p.replay.Partitions[:0], Outcomes: p.replay.Outcomes[:0], Duplicates: p.replay.Duplicates[:0]}
	commitPlans.Put(p)
}

// The outcomes of a batch. They are stored in replays, so new values may only be appended.
const (
	outcomeAccepted byte = iota
	outcomeDuplicate
	outcomeUnknownPartition
	outcomeInvalidEpoch
	outcomeOutOfOrder
	outcomeInvalid
	outcomeProducerIDMapping
	outcomeInvalidTxnState
	outcomeTooManyPartitions
)

// outcomeErrors maps each outcome to the error code in the response. A duplicate is a success.
var outcomeErrors = [...]Code{
	outcomeAccepted:          None,
	outcomeDuplicate:         None,
	outcomeUnknownPartition:  UnknownTopicOrPartition,
	outcomeInvalidEpoch:      InvalidProducerEpoch,
	outcomeOutOfOrder:        OutOfOrderSequence,
	outcomeInvalid:           InvalidRequest,
	outcomeProducerIDMapping: InvalidProducerIDMapping,
	outcomeInvalidTxnState:   InvalidTxnState,
	outcomeTooManyPartitions: PolicyViolation,
}

// decideBatch accepts or rejects batch i of the request, fills in its result, and adds an accepted batch to the plan.
func (p *commitPlan) decideBatch(tx *store.WriteTx, i int, result *CommittedBatch) error {
	b := &p.cmd.request.Batches[i]
	partIndex, err := p.loadPartition(tx, store.LogKey{Topic: b.TopicID, Partition: b.Partition})
	if err != nil {
		return err
	}
	part := &p.partitions[partIndex]
	// The checks run in this order: the partition, the transaction, and the producer's sequence. The sequence check must be the
	// last that can fail, because it records an accepted batch in the producer's state.
	outcome := outcomeUnknownPartition
	var duplicate *store.ProducerEntry
	var member txnMembership
	if part.closed {
		outcome = outcomeInvalid
	} else if part.exists {
		member, outcome, err = checkTransaction(&tx.ReadTx, &part.log, b)
	}
	if err == nil && outcome == outcomeAccepted {
		outcome, duplicate, err = p.checkSequence(tx, part, b)
	}
	if err == nil && outcome == outcomeAccepted {
		err = member.join(tx, part, b, p.nowMs)
	}
	if err != nil {
		return err
	}
	*result = batchResult(b, outcomeErrors[outcome])
	switch outcome {
	case outcomeAccepted:
		p.accept(partIndex, b, result)
	case outcomeDuplicate:
		// The batch is not appended again. The producer gets the offset and the time of the original.
		result.Duplicate = true
		result.AssignedBaseOffset = duplicate.AssignedOffset
		result.LogAppendTime = duplicate.BatchMaxTimestamp
		result.LogStartOffset = part.log.LogStartOffset
		p.replay.Duplicates = append(p.replay.Duplicates, store.ReplayDuplicate{
			Batch: int64(i), AssignedOffset: duplicate.AssignedOffset, TimestampMs: duplicate.BatchMaxTimestamp,
		})
	}
	p.recordOutcome(i, outcome)
	return nil
}

// batchResult returns a result with the given code, and -1 for its offsets and time. The caller fills those in if the batch succeeded.
func batchResult(b *CommitBatch, code Code) CommittedBatch {
	return CommittedBatch{
		TopicID: b.TopicID, Partition: b.Partition, Error: code, AssignedBaseOffset: -1, LogAppendTime: -1, LogStartOffset: -1,
	}
}

// recordOutcome adds the outcome of batch i to the replay. In most commits all batches are accepted, so the list stays empty
// until the first other outcome.
func (p *commitPlan) recordOutcome(i int, outcome byte) {
	outcomes := p.replay.Outcomes
	if len(outcomes) == 0 {
		if outcome == outcomeAccepted {
			return
		}
		outcomes = append(outcomes, make([]byte, i)...) // the earlier batches; outcomeAccepted is 0
	}
	p.replay.Outcomes = append(outcomes, outcome)
}

// loadPartition returns the index of a partition in p.partitions. It reads the log when the partition first occurs.
func (p *commitPlan) loadPartition(tx *store.WriteTx, key store.LogKey) (int, error) {
	if at, ok := p.partitionIndex[key]; ok {
		return at, nil
	}
	l, ok, err := tx.LiveLog(key)
	if err != nil {
		return 0, err
	}
	writable, err := acceptsWrites(&tx.ReadTx, key, &l)
	if err != nil {
		return 0, err
	}
	if ok && key.Topic == p.closedTopic {
		writable = false
	}
	p.partitionIndex[key] = len(p.partitions)
	p.partitions = append(p.partitions, commitPartition{
		key: key, log: l, exists: ok, closed: !writable, firstOffset: l.HighWatermark, nextOffset: l.HighWatermark, bytes: l.ByteSize,
	})
	return len(p.partitions) - 1, nil
}

// checkSequence checks a batch against the state of its producer, and records it there if it is accepted. It returns the outcome
// and, for a duplicate, the entry of the original batch.
//
// The rules are those of Kafka's ProducerAppendInfo, except that a producer without state must start at sequence 0. There is no
// partition leader to keep batches in order, so a later batch can be committed first. If that were accepted, the earlier batch
// would be rejected for ever. A broker that knows that no earlier batch is in flight lifts this rule with BeginsProducer.
func (p *commitPlan) checkSequence(tx *store.WriteTx, part *commitPartition, b *CommitBatch) (byte, *store.ProducerEntry, error) {
	if !b.isIdempotent() {
		return part.checkOverflow(b), nil, nil
	}
	pr, err := p.loadProducer(tx, producerRef{part.log.ID, b.ProducerID})
	if err != nil {
		return 0, nil, err
	}
	s := &pr.state
	// A new producer and a new epoch both start a new sequence.
	startsSequence := !pr.known || b.ProducerEpoch > s.Epoch
	switch {
	case pr.known && b.ProducerEpoch < s.Epoch:
		return outcomeInvalidEpoch, nil, nil
	case startsSequence:
		// A new sequence must start at 0. Another start is accepted only if the batch has BeginsProducer, and in addition either the
		// producer is unknown, or a restore may have lost the first batches of its new epoch.
		if b.BaseSequence != 0 && ((pr.known && !part.restoredSince(s)) || !b.BeginsProducer) {
			return outcomeOutOfOrder, nil, nil
		}
	default:
		// Look for a duplicate before checking for a gap, since a retry never has the next expected sequence.
		if e := findDuplicate(s, b); e != nil {
			return outcomeDuplicate, e, nil
		}
		if s.Count > 0 && b.BaseSequence != nextSequence(s.Entries[s.Count-1].LastSequence) && !part.skipsLostBatches(s, b) {
			return outcomeOutOfOrder, nil, nil
		}
	}
	if outcome := part.checkOverflow(b); outcome != outcomeAccepted {
		return outcome, nil, nil
	}
	if startsSequence {
		*s = store.Producer{Epoch: b.ProducerEpoch}
	}
	s.Remember(store.ProducerEntry{
		BaseSequence: b.BaseSequence, LastSequence: b.LastSequence,
		AssignedOffset: part.nextOffset, BatchMaxTimestamp: p.timeForDuplicates(tx, b),
	})
	s.UpdatedAt = p.nowMs
	pr.known = true
	pr.dirty = true
	return outcomeAccepted, nil, nil
}

// restoredSince reports whether the cluster was restored after the producer's latest known batch, so that later batches may have
// been lost. A restore begins a new leader epoch. An epoch that begins at the log's first diskless offset does not count, because it
// is as old as the log. Producer states below that offset lost nothing: they were handed over from the brokers' local logs when the
// partition was switched to diskless (commit-seal).
func (part *commitPartition) restoredSince(s *store.Producer) bool {
	start := part.log.LeaderEpochs().Latest().StartOffset
	return s.Count > 0 && s.Entries[s.Count-1].AssignedOffset < start && start > part.log.DisklessStartOffset
}

// skipsLostBatches reports whether b may skip a gap in the sequence, because it is the producer's first batch after a restore. It
// must lie ahead of the last known batch; one that lies behind is a retry of a batch that is no longer remembered. Sequences wrap
// around, so "ahead" means by less than half of their range.
func (part *commitPartition) skipsLostBatches(s *store.Producer, b *CommitBatch) bool {
	ahead := (b.BaseSequence - s.Entries[s.Count-1].LastSequence) & math.MaxInt32
	return b.BeginsProducer && part.restoredSince(s) && ahead > 0 && ahead <= math.MaxInt32/2
}

// timeForDuplicates returns the timestamp to store with an accepted batch, which a later duplicate gets as its log append time.
func (p *commitPlan) timeForDuplicates(tx *store.WriteTx, b *CommitBatch) int64 {
	if b.TimestampType == store.TimestampTypeLogAppend && b.BatchMaxTimestamp == -1 && rulesOf(&tx.ReadTx).repeatsAppendTimes() {
		return p.nowMs
	}
	return b.BatchMaxTimestamp
}

// checkOverflow returns outcomeAccepted, unless appending b would overflow the partition's offsets or size.
func (part *commitPartition) checkOverflow(b *CommitBatch) byte {
	if part.nextOffset > math.MaxInt64-1-(b.LastOffset-b.BaseOffset) || part.bytes > math.MaxInt64-b.ByteSize {
		return outcomeInvalid
	}
	return outcomeAccepted
}

// nextSequence returns the sequence number after s. Sequences wrap from 2147483647 to 0.
func nextSequence(s int32) int32 {
	if s == math.MaxInt32 {
		return 0
	}
	return s + 1
}

// findDuplicate returns the one of the producer's recent batches that has the same first and last sequence as b, or nil.
func findDuplicate(s *store.Producer, b *CommitBatch) *store.ProducerEntry {
	for i := range s.Recent() {
		if e := &s.Entries[i]; e.BaseSequence == b.BaseSequence && e.LastSequence == b.LastSequence {
			return e
		}
	}
	return nil
}

// loadProducer returns the plan's state of a producer, and reads it on first use. The pointer is valid only until the next call,
// which may grow the slice.
func (p *commitPlan) loadProducer(tx *store.WriteTx, ref producerRef) (*commitProducer, error) {
	if at, ok := p.producerIndex[ref]; ok {
		return &p.producers[at], nil
	}
	s, ok, err := tx.Producer(ref.LogID, ref.ProducerID)
	if err != nil {
		return nil, err
	}
	p.producerIndex[ref] = len(p.producers)
	p.producers = append(p.producers, commitProducer{ref: ref, state: s, known: ok})
	return &p.producers[len(p.producers)-1], nil
}

// accept assigns the next offsets of the partition with index partIndex to b, and adds b to the rows to write.
func (p *commitPlan) accept(partIndex int, b *CommitBatch, result *CommittedBatch) {
	part := &p.partitions[partIndex]
	result.AssignedBaseOffset = part.nextOffset
	result.LogAppendTime = p.nowMs
	result.LogStartOffset = part.log.LogStartOffset
	offsets := b.LastOffset - b.BaseOffset + 1
	part.nextOffset += offsets
	part.bytes += b.ByteSize
	if p.canCoalesce(partIndex, b) {
		row := &p.rows[len(p.rows)-1]
		row.offsets += offsets
		row.batch.ByteSize += b.ByteSize
		row.batch.BatchMaxTimestamp = max(row.batch.BatchMaxTimestamp, b.BatchMaxTimestamp)
		return
	}
	p.rows = append(p.rows, commitRow{partIndex: partIndex, offsets: offsets, batch: store.Batch{
		ByteOffset: b.ByteOffset, ByteSize: b.ByteSize, Magic: b.Magic, TimestampType: b.TimestampType,
		LogAppendTimestamp: p.nowMs, BatchMaxTimestamp: b.BatchMaxTimestamp,
	}})
}

// canCoalesce reports whether b can extend the latest row: it has the same partition and format, and directly follows that row in
// the object. One row then describes both, which keeps the state small.
func (p *commitPlan) canCoalesce(partIndex int, b *CommitBatch) bool {
	if !p.cmd.coalesce || len(p.rows) == 0 {
		return false
	}
	row := &p.rows[len(p.rows)-1]
	sameKind := row.partIndex == partIndex && row.batch.Magic == b.Magic && row.batch.TimestampType == b.TimestampType
	// Subtract the byte offsets, because the sum of an offset and a size could overflow.
	return sameKind && b.ByteOffset > row.batch.ByteOffset && b.ByteOffset-row.batch.ByteOffset == row.batch.ByteSize
}

// write stores the plan: the batch rows, the changed logs and producers, and the file with its replay. content holds the records
// of an inline commit.
func (p *commitPlan) write(tx *store.WriteTx, content []byte) error {
	id := tx.NextFileID()
	var added store.NewBatches
	// The store tracks which batches lie in each object, in order to know its live bytes.
	tracked := !p.cmd.request.isInline() && rulesOf(&tx.ReadTx).tracksLiveBytes()
	if tracked {
		added.Places = make([]store.Place, 0, len(p.rows))
	}
	for i := range p.rows {
		row := &p.rows[i]
		row.batch.FileID = id
		part := &p.partitions[row.partIndex]
		if err := tx.AppendBatch(&part.log, row.batch, row.offsets); err != nil {
			return err
		}
		if tracked {
			added.Add(part.key, part.log.HighWatermark-1, row.batch.ByteSize)
		}
	}
	if err := p.writeLogsAndProducers(tx); err != nil {
		return err
	}
	digest, err := p.cmd.requestDigest(rulesOf(&tx.ReadTx).hashesLargeCommitsQuickly())
	if err != nil {
		return err
	}
	p.replay.Digest = digest
	p.replay.ClockMs = p.nowMs
	// The file is created even if no batch was accepted. The store then marks it for deletion at once, so the object does not
	// leak, and a retry still finds the original response.
	req := &p.cmd.request
	f := store.File{
		ID: id, ObjectKey: req.ObjectKey, Format: req.Format, Reason: store.FileReasonProduce,
		UploaderBrokerID: req.UploaderBrokerID, CommittedAt: p.nowMs, Size: req.FileSize, BatchCount: int64(len(p.rows)),
	}
	if !req.isInline() {
		if err := tx.CreateFile(f, p.replay); err != nil {
			return err
		}
		return tx.TrackFile(&f, &added)
	}
	tx.CreateInlineFile(f, p.replay, content, p.appendedLogs())
	return nil
}

// writeLogsAndProducers stores the logs and producer states that have changed. It also records the previous offsets of every
// existing partition in the replay, in order of first appearance, which is the order in which rebuildResponse reads them.
func (p *commitPlan) writeLogsAndProducers(tx *store.WriteTx) error {
	for i := range p.partitions {
		part := &p.partitions[i]
		if !part.exists {
			continue
		}
		before := store.ReplayPartition{FirstOffset: part.firstOffset, LogStartOffset: part.log.LogStartOffset}
		p.replay.Partitions = append(p.replay.Partitions, before)
		if part.nextOffset == part.firstOffset {
			continue
		}
		if err := tx.PutLog(part.key, part.log); err != nil {
			return err
		}
	}
	for i := range p.producers {
		pr := &p.producers[i]
		if !pr.dirty {
			continue
		}
		if err := tx.PutProducer(pr.ref.LogID, pr.ref.ProducerID, pr.state); err != nil {
			return err
		}
	}
	return nil
}
