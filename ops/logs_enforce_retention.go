package ops

import "github.com/cpnode/cpnode/store"

// EnforceRetentionRequest removes the oldest batches until it reaches one that satisfies both policies: the size retained
// from that batch on is at most `retention_bytes`, and its timestamp is at least now - `retention_ms`. A negative value
// disables a policy. At most `max_batches_per_request` batches are removed per partition. A batch with a future timestamp
// blocks time-based retention of the batches after it.
//
// From feature level 3:
//
//   - A log is skipped (`NONE`) if its known remote log start offset is below its log start offset or first diskless
//     offset. The partition leader, which sees all tiers, expires it.
//   - A known remote log start offset advances with the log start offset.
//   - "Now" is the clock of the leader that accepts the request.
//
// From feature level 6, size-based retention removes a merged batch only if at least `retention_bytes` follow it.
//
// From feature level 7:
//
//   - With `keep_at_least: true`, that rule applies to every batch. This matches Kafka's `retention.bytes`, and the
//     retention enforcer uses it.
//   - A switched partition is also skipped while its log starts below the seal and no remote log start offset is known.
type EnforceRetentionRequest struct {
	Requests             []EnforceRetention `json:"requests"`
	MaxBatchesPerRequest int64              `json:"max_batches_per_request" min:"0" doc:"Limit per partition; 0 = no limit."`
	KeepAtLeast          bool               `json:"keep_at_least,omitzero" default:"false" doc:"Treat retention_bytes as the minimum to retain, like Kafka's retention.bytes, rather than the maximum. Requires feature level 7."`
}

// EnforceRetention asks for one partition.
type EnforceRetention struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition" min:"0"`
	RetentionBytes int64         `json:"retention_bytes" doc:"Negative = no size limit."`
	RetentionMs    int64         `json:"retention_ms" doc:"Negative = no time limit."`
}

// EnforceRetentionResponse answers each partition in the order of the request.
type EnforceRetentionResponse struct {
	Responses []EnforcedRetention `json:"responses"`
}

// EnforcedRetention is the answer for one partition; its numbers are -1 when it failed.
type EnforcedRetention struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	BatchesDeleted int64         `json:"batches_deleted"`
	BytesDeleted   int64         `json:"bytes_deleted"`
	LogStartOffset int64         `json:"log_start_offset"`
}

// Validate bounds the request.
func (r *EnforceRetentionRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin logs entries of one partition and s.RetentionRows batches.
func (r *EnforceRetentionRequest) Begin(s Settings) Steps {
	began := &cutOff{}
	return &retentionTurns{began, &inTurn[EnforceRetention, EnforcedRetention]{
		items: r.Requests,
		begin: func(e *EnforceRetention) Steps {
			return &retentionSteps{
				command: retainLog{log: store.LogKey{Topic: e.TopicID, Partition: e.Partition}, bytes: e.RetentionBytes, ms: e.RetentionMs, keepAtLeast: r.KeepAtLeast},
				began:   began, trimming: trimming{rows: s.RetentionRows, left: budget(r.MaxBatchesPerRequest)},
			}
		},
		respond: func(answers []EnforcedRetention) any { return &EnforceRetentionResponse{Responses: answers} },
	}}
}

// retentionTurns is given the clock of the request for all partitions.
type retentionTurns struct {
	*cutOff
	*inTurn[EnforceRetention, EnforcedRetention]
}

// retentionSteps enforces the retention of one partition.
type retentionSteps struct {
	command retainLog
	began   *cutOff
	trimming
}

// Next answers without an entry when the oldest batch stays. Ages are counted by
// the clock of the request: one of the state's that once was days ahead would make new
// records look old.
func (s *retentionSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if err := needsLevel(tx, RetentionLevel, "keep_at_least", s.command.keepAtLeast); err != nil {
		return nil, err
	}
	if knowsTiers(tx) && s.began.requested {
		nowMs = s.began.request
	}
	s.command.asOfMs = s.began.asOf(nowMs)
	l, ok, leaves, err := s.command.find(tx)
	if err != nil {
		return nil, err
	}
	if ok && !leaves {
		due, err := s.command.expired(tx, &l)
		if err != nil {
			return nil, err
		}
		if due {
			return s.Again(), nil
		}
	}
	s.add(trimmed{exists: ok, logStart: l.LogStartOffset})
	return nil, nil
}

// Again needs no look: the last part said that batches are left.
func (s *retentionSteps) Again() Command {
	cmd := s.command
	cmd.maxBatches = min(s.rows, s.left)
	return &cmd
}

func (s *retentionSteps) Answer() any {
	k := s.command.log
	t := s.total
	if code := t.problem(); code != None {
		return EnforcedRetention{k.Topic, k.Partition, code, -1, -1, -1}
	}
	return EnforcedRetention{k.Topic, k.Partition, None, t.batches, t.bytes, t.logStart}
}

// retainLog is the logged command.
type retainLog struct {
	log         store.LogKey
	bytes       int64
	ms          int64
	asOfMs      int64 // the "now" that ms is counted back from
	maxBatches  int64
	keepAtLeast bool
}

func (*retainLog) Op() string { return "enforce-retention" }

func (c *retainLog) fields() []any {
	return []any{&c.log.Topic, &c.log.Partition, &c.bytes, &c.ms, &c.asOfMs, &c.maxBatches, later{&c.keepAtLeast}}
}

// Apply removes at most maxBatches batches; the log then starts at the first
// that is left.
func (c *retainLog) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	l, ok, leaves, err := c.find(&tx.ReadTx)
	if err != nil || !ok || leaves {
		return trimmed{exists: ok, logStart: l.LogStartOffset}, err
	}
	retained, whole, compacted := l.ByteSize, c.keptWhole(&tx.ReadTx, &l), l.DirtyBytes() < l.ByteSize
	t, err := tx.TrimBatches(&l, nowMs, c.maxBatches, func(b *store.Batch) bool {
		gone := c.drops(retained, b.Timestamp()) && (whole <= 0 || c.dropsAll(retained, b, compacted))
		retained -= b.ByteSize
		whole--
		return gone
	})
	if err != nil || t.Batches == 0 {
		return trimmed{exists: true, logStart: l.LogStartOffset}, err
	}
	first, err := firstOffset(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	l.LogStartOffset = max(l.LogStartOffset, first)
	followStart(&tx.ReadTx, &l, l.LogStartOffset)
	more, err := c.expired(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	return trimmed{exists: true, logStart: l.LogStartOffset, batches: t.Batches, bytes: t.Bytes, more: more}, tx.PutLog(c.log, l)
}

// find reads the log. leaves says that it is its leader's to expire, or that a migration needs its records.
func (c *retainLog) find(tx *store.ReadTx) (l store.Log, ok, leaves bool, err error) {
	if l, ok, err = tieredLog(tx, c.log); err != nil || !ok {
		return l, ok, false, err
	}
	if open, err := acceptsWrites(tx, c.log, &l); err != nil || !open {
		return l, true, true, err
	}
	prefix, err := hasClassicPrefix(tx, c.log, &l)
	return l, true, prefix || (knowsTiers(tx) && olderElsewhere(&l)), err
}

// expired says whether the oldest batch of the log goes.
func (c *retainLog) expired(tx *store.ReadTx, l *store.Log) (bool, error) {
	due := l.Batches() > 0 && c.drops(l.ByteSize, l.EarliestBatchTimestamp)
	if !due || c.keptWhole(tx, l) == 0 {
		return due, nil
	}
	b, ok, err := firstBatch(tx, l)
	return ok && c.dropsAll(l.ByteSize, &b, l.DirtyBytes() < l.ByteSize), err
}

// keptWhole is how many of the oldest batches stay until all of their records are due. Merged ones always do: a
// gathered one may be larger than what is to be retained, and end with records that nobody has read yet.
func (c *retainLog) keptWhole(tx *store.ReadTx, l *store.Log) int64 {
	if c.keepAtLeast {
		return l.Batches()
	}
	if tx.Meta().FeatureLevel < InlineLevel {
		return 0
	}
	return l.Batches() - l.BatchesOfLevel(0)
}

// dropsAll says whether even the last byte of a batch is due. One that compaction has left no record of has the time 0,
// and goes by that of its commit: a consumer may stand in its gap, and would be out of range.
func (c *retainLog) dropsAll(retained int64, b *store.Batch, compacted bool) bool {
	timestamp := b.Timestamp()
	if compacted && timestamp == 0 {
		timestamp = b.LogAppendTimestamp
	}
	return c.drops(retained-b.ByteSize+1, timestamp)
}

// drops says whether a batch goes: retained is the size from it on.
func (c *retainLog) drops(retained, timestamp int64) bool {
	return (c.bytes >= 0 && retained > c.bytes) || (c.ms >= 0 && timestamp < c.asOfMs-c.ms)
}
