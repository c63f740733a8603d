package ops

import "github.com/cpnode/cpnode/store"

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The records
// below it are the classic prefix. See PartitionState.

// EnforceRetentionRequest removes the oldest batches until it reaches one that satisfies both policies: the size retained
// from that batch on is at most `retention_bytes`, and its timestamp is at least now - `retention_ms`. A negative value
// disables a policy. At most `max_batches_per_request` batches are removed per partition. A batch with a future timestamp
// blocks time-based retention of the batches after it.
//
// These rules apply to a log with several tiers, and to the clock:
//
//   - A log is skipped (`NONE`) if its known remote log start offset is below its log start offset or first diskless
//     offset. The partition leader, which sees all tiers, expires it.
//   - A switched partition is also skipped while its log starts below the seal and no remote log start offset is known.
//   - A known remote log start offset advances with the log start offset.
//   - "Now" is the clock of the leader that accepts the request.
//
// Size-based retention removes a merged batch only if at least `retention_bytes` follow it. With `keep_at_least: true`, that
// rule applies to every batch. This matches Kafka's `retention.bytes`, and the retention enforcer uses it.
//
// A batch that the topic's Iceberg table does not have yet is kept, unless the table is paused.
type EnforceRetentionRequest struct {
	Requests             []EnforceRetention `json:"requests"`
	MaxBatchesPerRequest int64              `json:"max_batches_per_request" min:"0" doc:"Limit per partition; 0 = no limit."`
	KeepAtLeast          bool               `json:"keep_at_least,omitzero" default:"false" doc:"Treat retention_bytes as the minimum to retain, like Kafka's retention.bytes, rather than the maximum."`
}

// EnforceRetention is the part of the request for one partition.
type EnforceRetention struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition" min:"0"`
	RetentionBytes int64         `json:"retention_bytes" doc:"Negative = no size limit."`
	RetentionMs    int64         `json:"retention_ms" doc:"Negative = no time limit."`
}

// EnforceRetentionResponse has one result for each partition, in request order.
type EnforceRetentionResponse struct {
	Responses []EnforcedRetention `json:"responses"`
}

// EnforcedRetention is the result for one partition. Its numbers are -1 after an error.
type EnforcedRetention struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	BatchesDeleted int64         `json:"batches_deleted"`
	BytesDeleted   int64         `json:"bytes_deleted"`
	LogStartOffset int64         `json:"log_start_offset"`
}

// Validate checks the size of the request against the limits.
func (r *EnforceRetentionRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps that process the partitions one after another, in entries of at most s.RetentionRows batches.
func (r *EnforceRetentionRequest) Begin(s Settings) Steps {
	clock := &requestClock{}
	return &retentionRequestSteps{clock, &perItemSteps[EnforceRetention, EnforcedRetention]{
		items: r.Requests,
		begin: func(e *EnforceRetention) Steps {
			key := store.LogKey{Topic: e.TopicID, Partition: e.Partition}
			return &retentionSteps{
				command:      retainLog{log: key, bytes: e.RetentionBytes, ms: e.RetentionMs, keepAtLeast: r.KeepAtLeast},
				clock:        clock,
				rowsPerEntry: s.RetentionRows, capLeft: capOrUnlimited(r.MaxBatchesPerRequest),
			}
		},
		respond: func(results []EnforcedRetention) any { return &EnforceRetentionResponse{Responses: results} },
	}}
}

// retentionRequestSteps is the Steps of a whole request. It embeds the clock that all partitions share, so that Run passes the
// proposer's time to it.
type retentionRequestSteps struct {
	*requestClock
	*perItemSteps[EnforceRetention, EnforcedRetention]
}

// retentionSteps enforces the retention of one partition.
type retentionSteps struct {
	command retainLog
	clock   *requestClock
	trimProgress
}

// Next returns a command if the log's oldest batch has expired. Otherwise the partition needs no entry.
func (s *retentionSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	// Measure ages by the proposer's clock. The state's clock does not go back by itself, so if a leader was once days ahead, it
	// would make new records look old enough to delete.
	if rulesOf(tx).checksTiers() && s.clock.hasProposerMs {
		nowMs = s.clock.proposerMs
	}
	s.command.asOfMs = s.clock.asOf(nowMs)
	l, ok, skip, err := s.command.readLog(tx)
	if err != nil {
		return nil, err
	}
	if ok && !skip {
		due, err := s.command.hasExpiredBatch(tx, &l)
		if err != nil {
			return nil, err
		}
		if due {
			return s.nextWithoutRead(), nil
		}
	}
	s.add(trimResult{exists: ok, logStart: l.LogStartOffset})
	return nil, nil
}

// nextWithoutRead returns the next command. No read is needed, because the previous result said that expired batches remain.
func (s *retentionSteps) nextWithoutRead() Command {
	cmd := s.command
	cmd.maxBatches = min(s.rowsPerEntry, s.capLeft)
	return &cmd
}

// Answer returns the EnforcedRetention for the partition, summed over its entries.
func (s *retentionSteps) Answer() any {
	k := s.command.log
	t := s.total
	if code := t.errorCode(); code != None {
		return EnforcedRetention{
			TopicID: k.Topic, Partition: k.Partition, Error: code, BatchesDeleted: -1, BytesDeleted: -1, LogStartOffset: -1,
		}
	}
	return EnforcedRetention{
		TopicID: k.Topic, Partition: k.Partition, Error: None, BatchesDeleted: t.batches, BytesDeleted: t.bytes, LogStartOffset: t.logStart,
	}
}

// retainLog is the log command of enforce-retention. It removes expired batches from the front of one log.
type retainLog struct {
	log         store.LogKey
	bytes       int64 // the size limit; negative means none
	ms          int64 // the age limit; negative means none
	asOfMs      int64 // the time at which ages are measured
	maxBatches  int64 // batches that the entry may remove
	keepAtLeast bool  // bytes is the minimum to retain, and not the maximum
}

func (*retainLog) Op() string { return "enforce-retention" }

func (c *retainLog) fields() []any {
	return []any{&c.log.Topic, &c.log.Partition, &c.bytes, &c.ms, &c.asOfMs, &c.maxBatches, later{&c.keepAtLeast}}
}

// Apply removes at most maxBatches expired batches, and advances the log start offset to the first remaining batch.
func (c *retainLog) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	l, ok, skip, err := c.readLog(&tx.ReadTx)
	if err != nil || !ok || skip {
		return trimResult{exists: ok, logStart: l.LogStartOffset}, err
	}
	table, err := tableWaitOf(&tx.ReadTx, c.log)
	if err != nil {
		return nil, err
	}
	retained := l.ByteSize // the size of the log from the current batch on
	whole := c.keptWhole(&tx.ReadTx, &l)
	compacted := l.DirtyBytes() < l.ByteSize
	t, err := tx.TrimBatches(&l, nowMs, c.maxBatches, func(b *store.Batch) bool {
		expired := c.exceedsLimits(retained, b.Timestamp()) && (whole <= 0 || c.isWhollyExpired(retained, b, compacted))
		retained -= b.ByteSize
		whole--
		return expired && !table.keeps(b, c.asOfMs)
	})
	if err != nil || t.Batches == 0 {
		return trimResult{exists: true, logStart: l.LogStartOffset}, err
	}
	first, err := firstOffset(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	l.LogStartOffset = max(l.LogStartOffset, first)
	advanceRemoteStart(&tx.ReadTx, &l, l.LogStartOffset)
	more, err := c.hasExpiredBatch(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	result := trimResult{exists: true, logStart: l.LogStartOffset, batches: t.Batches, bytes: t.Bytes, more: more}
	return result, tx.PutLog(c.log, l)
}

// readLog returns the row of the live log. skip means that retention must not touch it: either a migration still needs its
// records, or it has older records in another tier, which the partition leader must expire first.
func (c *retainLog) readLog(tx *store.ReadTx) (l store.Log, ok, skip bool, err error) {
	if l, ok, err = tieredLog(tx, c.log); err != nil || !ok {
		return l, ok, false, err
	}
	if writable, err := acceptsWrites(tx, c.log, &l); err != nil || !writable {
		return l, true, true, err
	}
	prefix, err := hasClassicPrefix(tx, c.log, &l)
	return l, true, prefix || (rulesOf(tx).checksTiers() && hasOlderRemoteRecords(&l)), err
}

// hasExpiredBatch reports whether retention would remove the oldest batch of the log. It reads that batch only if the log's row
// is not enough to tell.
func (c *retainLog) hasExpiredBatch(tx *store.ReadTx, l *store.Log) (bool, error) {
	due := l.Batches() > 0 && c.exceedsLimits(l.ByteSize, l.EarliestBatchTimestamp)
	if !due {
		return false, nil
	}
	table, err := tableWaitOf(tx, c.log)
	whole := c.keptWhole(tx, l) > 0
	if err != nil || (!whole && table == tableWait{}) {
		return true, err
	}
	b, ok, err := firstBatch(tx, l)
	return ok && !table.keeps(&b, c.asOfMs) && (!whole || c.isWhollyExpired(l.ByteSize, &b, l.DirtyBytes() < l.ByteSize)), err
}

// keptWhole returns how many of the oldest batches may be removed only once all of their records have expired. With keepAtLeast,
// that applies to all batches. With keepsMergedBatchesWhole, it applies to merged ones: a batch that was gathered from inline
// records may be larger than the size limit, and may end with records that nobody has read yet.
func (c *retainLog) keptWhole(tx *store.ReadTx, l *store.Log) int64 {
	if c.keepAtLeast {
		return l.Batches()
	}
	if !rulesOf(tx).keepsMergedBatchesWhole() {
		return 0
	}
	return l.Batches() - l.BatchesOfLevel(0)
}

// isWhollyExpired reports whether even the last byte of b exceeds a limit. retained is the size of the log from b on.
func (c *retainLog) isWhollyExpired(retained int64, b *store.Batch, compacted bool) bool {
	timestamp := b.Timestamp()
	// A batch from which compaction has removed every record has the timestamp 0. Use its append time instead: a consumer may be
	// positioned in its offsets, and would be out of range if the batch were removed at once.
	if compacted && timestamp == 0 {
		timestamp = b.LogAppendTimestamp
	}
	return c.exceedsLimits(retained-b.ByteSize+1, timestamp)
}

// exceedsLimits reports whether a batch violates the size limit or the age limit. retained is the size of the log from that batch on.
func (c *retainLog) exceedsLimits(retained, timestamp int64) bool {
	return (c.bytes >= 0 && retained > c.bytes) || (c.ms >= 0 && timestamp < c.asOfMs-c.ms)
}
