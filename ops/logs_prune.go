package ops

import "github.com/cpnode/cpnode/store"

// PruneDisklessLogsRequest removes batches that have been copied to tiered storage: those that end at or below
// `highest_remote_offset`, oldest first, up to `max_batches` per partition. The log start offset advances to the first
// remaining batch, or past the remote offset. If no remote log start offset has been reported, it is set to the old log
// start offset, so that "earliest" does not jump.
//
// Pruning stops at the last stable offset. From feature level 3, a `highest_remote_offset` at or above the high watermark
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

// PruneLog asks for one partition.
type PruneLog struct {
	TopicID             store.TopicID `json:"topic_id"`
	Partition           int32         `json:"partition" min:"0"`
	HighestRemoteOffset int64         `json:"highest_remote_offset" doc:"Last offset in tiered storage, -1 = none."`
}

// PruneDisklessLogsResponse answers each partition in the order of the request.
type PruneDisklessLogsResponse struct {
	Responses []PrunedLog `json:"responses"`
}

// PrunedLog is the answer for one partition; its numbers are -1 when it failed.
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

// Validate bounds the request.
func (r *PruneDisklessLogsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin logs entries of one partition and s.PruneRows batches, so that one
// partition's failure leaves the others done.
func (r *PruneDisklessLogsRequest) Begin(s Settings) Steps {
	return &inTurn[PruneLog, PrunedLog]{
		items: r.Requests,
		begin: func(p *PruneLog) Steps {
			return &pruneSteps{command: pruneLog{log: store.LogKey{Topic: p.TopicID, Partition: p.Partition}, highestRemote: p.HighestRemoteOffset},
				noted: s.TierDoubt, trimming: trimming{rows: s.PruneRows, left: budget(r.MaxBatches)}}
		},
		respond: func(answers []PrunedLog) any { return &PruneDisklessLogsResponse{Responses: answers} },
	}
}

// pruneSteps prunes one partition.
type pruneSteps struct {
	command pruneLog
	noted   store.TierDoubt
	trimming
}

func (s *pruneSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	// The leader keeps logs at any level: an entry does only from TiersLevel on.
	d, err := s.command.decide(tx, func(l *store.Log) (keeper, error) { return keeperOf(tx, s.command.log, l, s.noted) })
	if err != nil {
		return nil, err
	}
	if d.changes {
		return s.Again(), nil
	}
	s.add(d.answer)
	return nil, nil
}

// Again needs no look: the last part said that batches are left.
func (s *pruneSteps) Again() Command {
	cmd := s.command
	cmd.maxBatches = min(s.rows, s.left)
	return &cmd
}

func (s *pruneSteps) Answer() any {
	k := s.command.log
	t := s.total
	if code := t.problem(); code != None {
		return PrunedLog{k.Topic, k.Partition, code, -1, -1, -1, false, false}
	}
	return PrunedLog{k.Topic, k.Partition, None, t.logStart, t.batches, t.bytes, t.more, t.blocked}
}

// pruneLog is the logged command.
type pruneLog struct {
	log           store.LogKey
	highestRemote int64
	maxBatches    int64
}

func (*pruneLog) Op() string { return "prune-diskless-logs" }

func (c *pruneLog) fields() []any {
	return []any{&c.log.Topic, &c.log.Partition, &c.highestRemote, &c.maxBatches}
}

// pruneDecision is what a prune comes to on a given state.
type pruneDecision struct {
	changes bool
	log     store.Log // when changes
	answer  trimmed   // else
}

func (c *pruneLog) decide(tx *store.ReadTx, kept func(*store.Log) (keeper, error)) (d pruneDecision, err error) {
	l, ok, err := tieredLog(tx, c.log)
	if err != nil || !ok {
		return d, err
	}
	k, err := kept(&l)
	d.answer = trimmed{exists: true, logStart: l.LogStartOffset, blocked: k.blocked}
	if err != nil || k.keeps() {
		return d, err
	}
	if knowsTiers(tx) && c.highestRemote >= l.HighWatermark {
		d.answer.outside = true
		return d, nil
	}
	c = c.stable(&l)
	first, has, err := firstBatch(tx, &l)
	d.log = l
	d.changes = (has && c.covers(&first)) || c.moveStart(tx, &l, &first, has)
	return d, err
}

// Apply removes at most maxBatches batches and moves the log start up to what is
// left. What EARLIEST answers stays: tiered storage still has it.
func (c *pruneLog) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	d, err := c.decide(&tx.ReadTx, func(l *store.Log) (keeper, error) {
		if !knowsTiers(&tx.ReadTx) {
			return keeper{}, nil
		}
		return keeperOf(&tx.ReadTx, c.log, l, store.TierDoubt{})
	})
	if err != nil || !d.changes {
		return d.answer, err
	}
	l := d.log
	c = c.stable(&l)
	t, err := tx.TrimBatches(&l, nowMs, c.maxBatches, c.covers)
	if err != nil {
		return nil, err
	}
	first, has, err := firstBatch(&tx.ReadTx, &l)
	if err != nil {
		return nil, err
	}
	c.moveStart(&tx.ReadTx, &l, &first, has)
	return trimmed{exists: true, logStart: l.LogStartOffset, batches: t.Batches, bytes: t.Bytes, more: has && c.covers(&first)}, tx.PutLog(c.log, l)
}

// stable is the command as far as the last stable offset: tiered storage cannot know how an open transaction ends.
func (c *pruneLog) stable(l *store.Log) *pruneLog {
	if !l.HasOpenTransactions() {
		return c
	}
	return &pruneLog{c.log, min(c.highestRemote, l.LastStableOffset()-1), c.maxBatches}
}

// covers says whether tiered storage is said to hold the whole batch.
func (c *pruneLog) covers(b *store.Batch) bool { return b.LastOffset <= c.highestRemote }

// moveStart moves the start of a log whose first batch is given, and says whether that
// changed its row. Where tiered storage was never heard of, it begins where the log did.
func (c *pruneLog) moveStart(tx *store.ReadTx, l *store.Log, first *store.Batch, has bool) bool {
	start := c.start(tx, l, first, has)
	moves := start > l.LogStartOffset
	begins := l.RemoteLogStartOffset == store.Absent && (moves || (knowsTiers(tx) && c.highestRemote >= 0))
	if begins {
		l.RemoteLogStartOffset = l.LogStartOffset
	}
	if moves {
		l.LogStartOffset = start
	}
	return moves || begins
}

// start is where a pruned log begins: at its first batch, and without one behind
// what tiered storage holds, so that an empty switched log advances to its seal.
func (c *pruneLog) start(tx *store.ReadTx, l *store.Log, first *store.Batch, has bool) int64 {
	switch {
	case has && knowsTiers(tx): // what lies between may be in neither tier yet
		return min(first.BaseOffset, c.highestRemote+1)
	case has:
		return first.BaseOffset
	case c.highestRemote < l.HighWatermark:
		return c.highestRemote + 1
	}
	return l.HighWatermark
}
