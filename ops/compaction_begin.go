package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// BeginCompactionRequest begins a compaction pass over each partition that is due by the leader's clock, and leases the pass to
// the caller for 15 s. A pass rewrites a partition of a marked topic from its start. With `pass`, the request renews the lease.
// A pass whose lease has ended is taken over at its `position`, under a new number. Other partitions are omitted from the
// response.
type BeginCompactionRequest struct {
	Logs      []BeginCompaction `json:"logs" doc:"At most 256."`
	MaxWaitMs int64             `json:"max_wait_ms" default:"3600000" min:"0" doc:"Upper limit for a topic's segment.ms."`
}

// BeginCompaction is the part of the request for one partition.
type BeginCompaction struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Pass      int64         `json:"pass" default:"0" min:"0" doc:"The caller's pass, whose lease is renewed; 0 = begin one."`
}

// MaxPassesAtOnce bounds a BeginCompactionRequest, which is one log entry.
const MaxPassesAtOnce = 256

// BeginCompactionResponse has the passes that are leased to the caller for the next 15 s, in request order.
type BeginCompactionResponse struct {
	Passes []CompactionPass `json:"passes"`
}

// CompactionPass tells a worker what to do in one pass over a partition.
type CompactionPass struct {
	TopicID         store.TopicID `json:"topic_id"`
	Partition       int32         `json:"partition"`
	Pass            int64         `json:"pass" doc:"For compact-batches, and to renew the lease."`
	Position        int64         `json:"position" doc:"The offset at which the next compacted batch begins."`
	KeysFrom        int64         `json:"keys_from" doc:"Records from this offset on may replace earlier ones."`
	EndOffset       int64         `json:"end_offset" doc:"The pass compacts the records below this offset."`
	HighWatermark   int64         `json:"high_watermark" doc:"The record or marker before this offset is kept."`
	ExpiredBelow    int64         `json:"expired_below" doc:"Tombstones below this offset are removed."`
	UnreadOffset    int64         `json:"unread_offset" doc:"The lowest offset that the pass could not read; -1 = none."`
	MaxMessageBytes int64         `json:"max_message_bytes" doc:"Limit for joined record batches."`
	MaxSpanMs       int64         `json:"max_span_ms" doc:"Limit for the time that one batch spans, so that retention can remove it; 0 = no limit."`
}

// Validate checks the size of the request against the limits.
func (r *BeginCompactionRequest) Validate(Limits) error {
	return atMost("logs", len(r.Logs), MaxPassesAtOnce)
}

// Begin returns steps that log one entry, or none if no partition is due.
func (r *BeginCompactionRequest) Begin(s Settings) Steps {
	return &beginCompactionSteps{request: r, settings: s}
}

// withoutAgeChecks lets no tombstone expire, and starts no pass over a topic with a minimum compaction lag.
func (r *BeginCompactionRequest) withoutAgeChecks(*Settings) Write { return agelessCompaction{r} }

// agelessCompaction is a BeginCompactionRequest that must not rely on the age of records.
type agelessCompaction struct{ *BeginCompactionRequest }

// Begin returns the usual steps, with the rules that depend on ages disabled.
func (r agelessCompaction) Begin(s Settings) Steps {
	return &beginCompactionSteps{request: r.BeginCompactionRequest, settings: s, ageless: true}
}

// beginCompactionSteps decides on the leader which partitions are due, using the proposer's clock as retention does. The entry
// holds only the outcome, so applying it scans no batches.
type beginCompactionSteps struct {
	requestClock
	request  *BeginCompactionRequest
	settings Settings
	ageless  bool // see agelessCompaction
	passes   []CompactionPass
}

// Next returns a command with a claim, which makes the caller the worker of a compaction pass, for each partition whose pass can be
// begun, renewed or taken over. It examines no further partition once it has read Limits.AnswerRows rows.
func (s *beginCompactionSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	var claims []passClaim
	for i, read := 0, 0; s.settings.Compaction && i < len(s.request.Logs) && read < s.settings.Limits.AnswerRows; i++ {
		claim, ok, err := s.claimPass(tx, &s.request.Logs[i], nowMs, &read)
		if err != nil {
			return nil, err
		}
		if ok {
			claims = append(claims, claim)
		}
	}
	if len(claims) == 0 {
		return nil, nil
	}
	return &beginPasses{claims}, nil
}

// claimPass returns the claim for one partition, and whether it should be made. It adds the rows that it has read to *rowsRead.
func (s *beginCompactionSteps) claimPass(
	tx *store.ReadTx, r *BeginCompaction, nowMs int64, rowsRead *int,
) (claim passClaim, ok bool, err error) {
	claim.Log = store.LogKey{Topic: r.TopicID, Partition: r.Partition}
	t, l, ok, err := compactedLog(tx, claim.Log)
	if err != nil || !ok {
		return claim, false, err
	}
	pass := l.Compaction().Pass
	claim.Seen = pass.Number
	claim.Running = pass.Running
	claim.Renews = r.Pass != 0
	switch {
	case claim.Renews:
		return claim, pass.Running && pass.Number == r.Pass, nil
	case pass.Running:
		// Take the pass over if its lease has ended.
		return claim, !isLeased(&pass, nowMs), nil
	case s.hasProposerMs:
		nowMs = s.requestClock.proposerMs
	}
	rules := compactionRulesOf(&t, s.request.MaxWaitMs, nowMs, s.settings.Limits)
	rules.keepTombstones = s.ageless
	if s.ageless && rules.minLagMs > 0 {
		return claim, false, nil
	}
	due, err := rules.nextPass(tx, claim.Log, &l)
	*rowsRead += due.rowsRead
	claim.ExpiredBelow = due.expiredBelow
	claim.End = due.end
	claim.DueSince = due.since
	return claim, due.since <= nowMs, err
}

func (s *beginCompactionSteps) Took(result any) bool {
	s.passes = result.([]CompactionPass)
	return true
}

func (s *beginCompactionSteps) Answer() any {
	return &BeginCompactionResponse{Passes: orEmpty(s.passes)}
}

// beginPasses is the log command of begin-compaction.
type beginPasses struct{ claims []passClaim }

// passClaim begins, renews or takes over the pass of one log. It works like a compare-and-swap: Apply ignores it unless the pass
// is still as the leader saw it. So of two workers that race, only one gets the pass.
type passClaim struct {
	Log                         store.LogKey
	Seen                        int64 // the pass number that the leader saw
	Running, Renews             bool  // the pass was running; the caller only renews its lease
	DueSince, End, ExpiredBelow int64 // for a new pass: see store.CompactionPass
}

func (*beginPasses) Op() string { return "begin-compaction" }

func (c *beginPasses) fields() []any { return []any{&c.claims} }

// Apply executes the claims that still hold, and returns their passes as a []CompactionPass. There are at most MaxPassesAtOnce.
func (c *beginPasses) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	var passes []CompactionPass
	err := each(c.claims, func(claim passClaim) error {
		t, l, ok, err := compactedLog(&tx.ReadTx, claim.Log)
		state := l.Compaction()
		p := &state.Pass
		if err != nil || !ok || p.Number != claim.Seen || p.Running != claim.Running {
			return err
		}
		if !p.Running {
			*p = store.CompactionPass{
				Number: p.Number, Running: true, DueSince: claim.DueSince, End: claim.End, ExpiredBelow: claim.ExpiredBelow,
				Unread: store.AllRead,
			}
			if err := noteCompactedAhead(tx, claim.Log, &l, claim.End); err != nil {
				return err
			}
		}
		p.RenewedAt = nowMs
		if !claim.Renews {
			// The new number fences the previous worker. It is based on the clock, because a plain counter would repeat after a
			// restore.
			p.Number = max(p.Number+1, nowMs)
		}
		l.SetCompaction(state)
		position, err := passPosition(&tx.ReadTx, &l)
		if err != nil {
			return err
		}
		passes = append(passes, describePass(claim.Log, &t, &l, position))
		return tx.PutLog(claim.Log, l)
	})
	return passes, err
}

// passPosition returns the offset at which the running pass continues. It is computed from the batches, because retention may
// have removed some since the pass last advanced.
func passPosition(tx *store.ReadTx, l *store.Log) (int64, error) {
	c := tx.BatchesAhead(l)
	if c.Next() {
		return c.Batch().BaseOffset, nil
	}
	if err := c.Err(); err != nil {
		return 0, err
	}
	return l.HighWatermark, nil
}

// describePass returns the worker's instructions for the running pass of l.
func describePass(k store.LogKey, t *store.Topic, l *store.Log, position int64) CompactionPass {
	state := l.Compaction()
	p := CompactionPass{
		TopicID: k.Topic, Partition: k.Partition, Pass: state.Pass.Number, Position: position,
		KeysFrom: max(position, min(l.CleanEnd(), state.Unread)), EndOffset: state.Pass.End, HighWatermark: l.HighWatermark,
		ExpiredBelow: state.Pass.ExpiredBelow, UnreadOffset: state.Pass.Unread, MaxMessageBytes: topicconfig.MaxMessageBytes.Of(t.Config),
	}
	// All records of the pass have been deleted, although a batch may still begin below the log start offset.
	if l.LogStartOffset >= p.EndOffset {
		p.EndOffset = position
	}
	if p.UnreadOffset == store.AllRead {
		p.UnreadOffset = store.Absent
	}
	if retention := topicconfig.RetentionMs.Of(t.Config); retention >= 0 && HasCleanupPolicy(t.Config, "delete") {
		p.MaxSpanMs = max(retention/10, 1)
	}
	return p
}
