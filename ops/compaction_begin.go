package ops

import (
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// BeginCompactionRequest begins a pass over each partition that is due by the leader's clock, and leases it to the caller
// for 15 s. A pass rewrites a partition of a marked topic from its start. With `pass`, it renews the lease. A pass whose
// lease has ended is taken over at its `position`, under a new number. Other partitions are left out of the response.
type BeginCompactionRequest struct {
	Logs      []BeginCompaction `json:"logs" doc:"At most 256."`
	MaxWaitMs int64             `json:"max_wait_ms" default:"3600000" min:"0" doc:"Upper limit for a topic's segment.ms."`
}

// BeginCompaction asks for one partition.
type BeginCompaction struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Pass      int64         `json:"pass" default:"0" min:"0" doc:"The caller's pass, whose lease is renewed; 0 = begin one."`
}

// MaxPassesAtOnce bounds a BeginCompactionRequest, which is one log entry.
const MaxPassesAtOnce = 256

// BeginCompactionResponse has the passes that are the caller's for the next 15 s, in the order of the request.
type BeginCompactionResponse struct {
	Passes []CompactionPass `json:"passes"`
}

// CompactionPass says what a pass has to do.
type CompactionPass struct {
	TopicID         store.TopicID `json:"topic_id"`
	Partition       int32         `json:"partition"`
	Pass            int64         `json:"pass" doc:"For compact-batches, and to renew the lease."`
	Position        int64         `json:"position" doc:"The offset at which the next compacted batch begins."`
	KeysFrom        int64         `json:"keys_from" doc:"Records from here on may replace earlier ones."`
	EndOffset       int64         `json:"end_offset" doc:"The pass takes the records below."`
	HighWatermark   int64         `json:"high_watermark" doc:"The record or marker before it stays."`
	ExpiredBelow    int64         `json:"expired_below" doc:"Tombstones below this offset are removed."`
	UnreadOffset    int64         `json:"unread_offset" doc:"The lowest offset that the pass could not read; -1 = none."`
	MaxMessageBytes int64         `json:"max_message_bytes" doc:"Limit for joined record batches."`
	MaxSpanMs       int64         `json:"max_span_ms" doc:"Limit for the time that one batch spans, so that retention can remove it; 0 = no limit."`
}

// Validate bounds the request.
func (r *BeginCompactionRequest) Validate(Limits) error {
	return atMost("logs", len(r.Logs), MaxPassesAtOnce)
}

// Begin logs one entry, or none if nothing is due.
func (r *BeginCompactionRequest) Begin(s Settings) Steps { return &beginSteps{request: r, settings: s} }

// keeping lets no tombstone expire, and no record count as older than a minimum lag.
func (r *BeginCompactionRequest) keeping(*Settings) Write { return agelessCompaction{r} }

type agelessCompaction struct{ *BeginCompactionRequest }

// Begin is that of the request otherwise.
func (r agelessCompaction) Begin(s Settings) Steps {
	return &beginSteps{request: r.BeginCompactionRequest, settings: s, ageless: true}
}

// beginSteps decides on the leader, by its own clock as retention does. The entry has only the outcome, so that
// applying it reads no list.
type beginSteps struct {
	cutOff
	request  *BeginCompactionRequest
	settings Settings
	ageless  bool
	passes   []CompactionPass
}

func (s *beginSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	var claims []passClaim
	for i, read := 0, 0; s.settings.Compaction && i < len(s.request.Logs) && read < s.settings.Limits.AnswerRows; i++ {
		claim, ok, err := s.decide(tx, &s.request.Logs[i], nowMs, &read)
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

func (s *beginSteps) decide(tx *store.ReadTx, r *BeginCompaction, nowMs int64, read *int) (claim passClaim, ok bool, err error) {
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
		return claim, !leased(&pass, nowMs), nil
	case s.requested:
		nowMs = s.cutOff.request
	}
	rules := rulesOf(&t, s.request.MaxWaitMs, nowMs, s.settings.Limits)
	if rules.keepTombstones = s.ageless; s.ageless && rules.minLagMs > 0 {
		return claim, false, nil
	}
	due, err := rules.next(tx, &l)
	*read = *read + due.rowsRead
	claim.ExpiredBelow = due.expiredBelow
	claim.End = due.end
	claim.DueSince = due.since
	return claim, due.since <= nowMs, err
}

func (s *beginSteps) Took(result any) bool {
	s.passes = result.([]CompactionPass)
	return true
}

func (s *beginSteps) Answer() any { return &BeginCompactionResponse{Passes: orEmpty(s.passes)} }

// beginPasses is the logged command.
type beginPasses struct{ claims []passClaim }

// passClaim holds only if the log's pass is still the one that was seen.
type passClaim struct {
	Log                         store.LogKey
	Seen                        int64
	Running, Renews             bool
	DueSince, End, ExpiredBelow int64 // of a new pass
}

func (*beginPasses) Op() string { return "begin-compaction" }

func (c *beginPasses) fields() []any { return []any{&c.claims} }

// Apply takes at most MaxPassesAtOnce logs.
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
			*p = store.CompactionPass{Number: p.Number, Running: true, DueSince: claim.DueSince, End: claim.End, ExpiredBelow: claim.ExpiredBelow, Unread: store.AllRead}
		}
		if p.RenewedAt = nowMs; !claim.Renews {
			p.Number = max(p.Number+1, nowMs) // a count would repeat after a restore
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

// passPosition is where the running pass stands. Retention may have moved it.
func passPosition(tx *store.ReadTx, l *store.Log) (int64, error) {
	if c := tx.BatchesAhead(l); c.Next() {
		return c.Batch().BaseOffset, nil
	} else if c.Err() != nil {
		return 0, c.Err()
	}
	return l.HighWatermark, nil
}

func describePass(k store.LogKey, t *store.Topic, l *store.Log, position int64) CompactionPass {
	state := l.Compaction()
	p := CompactionPass{
		TopicID: k.Topic, Partition: k.Partition, Pass: state.Pass.Number, Position: position,
		KeysFrom: max(position, min(l.CleanEnd(), state.Unread)), EndOffset: state.Pass.End, HighWatermark: l.HighWatermark,
		ExpiredBelow: state.Pass.ExpiredBelow, UnreadOffset: state.Pass.Unread, MaxMessageBytes: topicconfig.MaxMessageBytes.Of(t.Config),
	}
	if l.LogStartOffset >= p.EndOffset { // nothing is left for it, though a row may still begin below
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
