package ops

import "github.com/cpnode/cpnode/store"

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The records
// below it are the classic prefix. See PartitionState.

// Pruning removes the metadata of diskless batches that a broker has copied to Kafka's tiered storage, so that their objects can
// be deleted. Unlike retention it deletes no records: consumers read them from tiered storage afterwards.
//
// It has two invariants:
//
//   - A batch is pruned only if tiered storage holds all of its records. The broker's report is the only evidence for that, so
//     pruneLog.decide ignores or rejects reports that cannot be trusted.
//   - One entry removes at most Settings.PruneRows batches of one partition, so a large backlog never stalls commits.

// PruneDisklessLogsRequest removes batches that have been copied to tiered storage: those that end at or below
// `highest_remote_offset`, oldest first, up to `max_batches` per partition. The log start offset advances to the first
// remaining batch, or past the remote offset. If no remote log start offset has been reported, it is set to the old log
// start offset, so that "earliest" does not jump.
//
// Pruning stops at the last stable offset. A `highest_remote_offset` at or above the high watermark
// returns `OFFSET_OUT_OF_RANGE`.
//
// These logs are skipped (`NONE`, nothing deleted):
//
//   - Logs whose classic prefix is still being uploaded.
//   - Logs with `blocked: true`, until override-switch is called with `remote_cleaned`. After a manual seal, a restore or a
//     recovery, remote storage may list different records at the same offsets.
type PruneDisklessLogsRequest struct {
	Requests   []PruneLog `json:"requests"`
	MaxBatches int64      `json:"max_batches" min:"0" doc:"Limit per partition; 0 = no limit."`
}

// PruneLog is the part of the request for one partition.
type PruneLog struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	HighestRemoteOffset int64         `json:"highest_remote_offset" doc:"Last offset in tiered storage, -1 = none."`
}

// PruneDisklessLogsResponse has one result for each partition, in request order.
type PruneDisklessLogsResponse struct {
	Responses []PrunedLog `json:"responses"`
}

// PrunedLog is the result for one partition. Its numbers are -1 after an error.
type PrunedLog struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	LogStartOffset int64         `json:"log_start_offset"`
	BatchesDeleted int64         `json:"batches_deleted"`
	BytesDeleted   int64         `json:"bytes_deleted"`
	MoreRemain     bool          `json:"more_remain" doc:"The limit was reached before all batches in tiered storage were pruned."`
	Blocked        bool          `json:"blocked,omitzero" doc:"Nothing is pruned until an operator confirms that remote storage was cleaned: override-switch, remote_cleaned."`
}

// Validate checks the size of the request against the limits.
func (r *PruneDisklessLogsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps that prune the partitions one after another, in entries of at most s.PruneRows batches. If a later entry
// fails, the partitions before it stay pruned.
func (r *PruneDisklessLogsRequest) Begin(s Settings) Steps {
	return &perItemSteps[PruneLog, PrunedLog]{
		items: r.Requests,
		begin: func(p *PruneLog) Steps {
			key := store.LogKey{Topic: p.TopicID, Partition: p.Partition}
			return &pruneSteps{
				command:      pruneLog{log: key, highestRemote: p.HighestRemoteOffset},
				pendingDoubt: s.TierDoubt,
				rowsPerEntry: s.PruneRows, capLeft: capOrUnlimited(r.MaxBatches),
			}
		},
		respond: func(results []PrunedLog) any { return &PruneDisklessLogsResponse{Responses: results} },
	}
}

// pruneSteps is the Steps for one partition. The embedded trimProgress implements Took, and tracks the client's cap.
type pruneSteps struct {
	command      pruneLog        // the template for each entry, without maxBatches
	pendingDoubt store.TierDoubt // a rollback that the leader knows of, but the state may not have recorded yet
	trimProgress
}

// Next returns a command if the prune would change the log. Otherwise the partition needs no entry.
func (s *pruneSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	// The leader checks for reasons not to prune (pruneHold) at every feature level, since not proposing an entry is always
	// compatible with older nodes. Apply may do so only from feature level 3 on.
	d, err := s.command.decide(tx, func(l *store.Log) (pruneHold, error) { return pruneHoldOf(tx, s.command.log, l, s.pendingDoubt) })
	if err != nil {
		return nil, err
	}
	if d.changes {
		return s.nextWithoutRead(), nil
	}
	s.add(d.result)
	return nil, nil
}

// nextWithoutRead returns the next command, limited by both the entry's budget and the client's cap. No read is needed, because
// the previous result said that prunable batches remain.
func (s *pruneSteps) nextWithoutRead() Command {
	cmd := s.command
	cmd.maxBatches = min(s.rowsPerEntry, s.capLeft)
	return &cmd
}

// Answer returns the PrunedLog for the partition, summed over its entries.
func (s *pruneSteps) Answer() any {
	k := s.command.log
	t := s.total
	if code := t.errorCode(); code != None {
		return PrunedLog{TopicID: k.Topic, Partition: k.Partition, Error: code, LogStartOffset: -1, BatchesDeleted: -1, BytesDeleted: -1}
	}
	return PrunedLog{
		TopicID: k.Topic, Partition: k.Partition, Error: None, LogStartOffset: t.logStart,
		BatchesDeleted: t.batches, BytesDeleted: t.bytes, MoreRemain: t.more, Blocked: t.blocked,
	}
}

// pruneLog is the log command of prune-diskless-logs. It removes batches from the front of one log.
type pruneLog struct {
	log           store.LogKey
	highestRemote int64 // the last offset that the broker reports in tiered storage; -1 means none
	maxBatches    int64 // batches that the entry may remove
}

func (*pruneLog) Op() string { return "prune-diskless-logs" }

func (c *pruneLog) fields() []any {
	return []any{&c.log.Topic, &c.log.Partition, &c.highestRemote, &c.maxBatches}
}

// pruneDecision is the effect that a pruneLog would have on a given state.
type pruneDecision struct {
	changes bool       // a batch would be removed, or a start offset would change
	log     store.Log  // the unmodified row of the log; valid if changes is set
	result  trimResult // the result if changes is not set
}

// decide finds out whether the command would change the log. holdOf returns the reasons not to prune it, which the leader and
// Apply determine differently.
func (c *pruneLog) decide(tx *store.ReadTx, holdOf func(*store.Log) (pruneHold, error)) (d pruneDecision, err error) {
	l, ok, err := tieredLog(tx, c.log)
	if err != nil || !ok {
		return d, err
	}
	hold, err := holdOf(&l)
	if err != nil {
		return d, err
	}
	d.result = trimResult{exists: true, logStart: l.LogStartOffset, blocked: hold.blocked}
	if hold.isHeld() {
		return d, nil
	}
	// Tiered storage cannot hold an offset that has not been assigned yet. Such a report must describe other records, so nothing
	// may be pruned because of it.
	if rulesOf(tx).checksTiers() && c.highestRemote >= l.HighWatermark {
		d.result.outOfRange = true
		return d, nil
	}
	c = c.belowLastStable(&l)
	first, hasFirst, err := firstBatch(tx, &l)
	if err != nil {
		return d, err
	}
	// Save the row first: advanceStart modifies l, and is called here only to learn whether it would.
	d.log = l
	d.changes = (hasFirst && c.covers(&first)) || c.advanceStart(tx, &l, &first, hasFirst)
	return d, nil
}

// Apply removes at most maxBatches batches that tiered storage holds, and advances the log start offset accordingly. The earliest
// offset that clients see does not change, because the records can still be read from tiered storage.
func (c *pruneLog) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	d, err := c.decide(&tx.ReadTx, func(l *store.Log) (pruneHold, error) {
		// Releases before feature level 3 apply the entry without checking for a hold, and all nodes must compute the same state.
		if !rulesOf(&tx.ReadTx).checksTiers() {
			return pruneHold{}, nil
		}
		return pruneHoldOf(&tx.ReadTx, c.log, l, store.TierDoubt{})
	})
	if err != nil || !d.changes {
		return d.result, err
	}
	l := d.log
	c = c.belowLastStable(&l)
	t, err := tx.TrimBatches(&l, nowMs, c.maxBatches, c.covers)
	if err != nil {
		return nil, err
	}
	first, hasFirst, err := firstBatch(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	c.advanceStart(&tx.ReadTx, &l, &first, hasFirst)
	result := trimResult{exists: true, logStart: l.LogStartOffset, batches: t.Batches, bytes: t.Bytes, more: hasFirst && c.covers(&first)}
	return result, tx.PutLog(c.log, l)
}

// belowLastStable returns the command with highestRemote lowered to just below the last stable offset of l. The batches of an
// open transaction must stay, because tiered storage cannot know whether it will commit or abort.
func (c *pruneLog) belowLastStable(l *store.Log) *pruneLog {
	if !l.HasOpenTransactions() {
		return c
	}
	return &pruneLog{c.log, min(c.highestRemote, l.LastStableOffset()-1), c.maxBatches}
}

// covers reports whether tiered storage holds all of b, according to the broker's report.
func (c *pruneLog) covers(b *store.Batch) bool { return b.LastOffset <= c.highestRemote }

// advanceStart updates the start offsets in l, and reports whether that changed it. first is the log's oldest batch, if hasFirst
// is set.
func (c *pruneLog) advanceStart(tx *store.ReadTx, l *store.Log, first *store.Batch, hasFirst bool) bool {
	start := c.newLogStart(tx, l, first, hasFirst)
	advances := start > l.LogStartOffset
	// If no remote log start offset has been reported, list-offsets returns the log start offset as the earliest one. Record the
	// old value as the remote start before it advances. Otherwise consumers would skip the records that were just pruned.
	setsRemoteStart := l.RemoteLogStartOffset == store.Absent && (advances || (rulesOf(tx).checksTiers() && c.highestRemote >= 0))
	if setsRemoteStart {
		l.RemoteLogStartOffset = l.LogStartOffset
	}
	if advances {
		l.LogStartOffset = start
	}
	return advances || setsRemoteStart
}

// newLogStart returns the log start offset after pruning. That is normally the base offset of the first remaining batch. A log
// without batches starts after the last offset in tiered storage, so that an empty switched log advances to its seal.
func (c *pruneLog) newLogStart(tx *store.ReadTx, l *store.Log, first *store.Batch, hasFirst bool) int64 {
	switch {
	case hasFirst && rulesOf(tx).checksTiers():
		// The offsets between highestRemote and the first batch may be classic records that are in neither tier yet, so the start
		// must not pass them.
		return min(first.BaseOffset, c.highestRemote+1)
	case hasFirst:
		return first.BaseOffset
	case c.highestRemote < l.HighWatermark:
		return c.highestRemote + 1
	}
	return l.HighWatermark
}
