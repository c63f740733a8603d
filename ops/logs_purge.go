package ops

import (
	"cmp"
	"errors"
	"math"

	"github.com/cpnode/cpnode/store"
)

// PurgeDeletedLogsRequest removes the data of soft-deleted logs, oldest deletion first. It first removes the empty logs
// among the oldest `max_batches` logs, then up to `max_batches` batches. A log and its producer state are removed with its
// last batch, and a topic with its last log. A file with no remaining batches is marked for deletion. If `more_remain` is
// true, call it again. `cap_reached` means that the purge stopped at the limit.
//
// Topics in the trash are kept until their purge time, and do not count for `more_remain` before then.
type PurgeDeletedLogsRequest struct {
	MaxBatches int64 `json:"max_batches" min:"0" doc:"Maximum batches to remove and soft-deleted logs to examine; 0 = no limit."`
}

// PurgeDeletedLogsResponse counts what went.
type PurgeDeletedLogsResponse struct {
	BatchesDeleted int64 `json:"batches_deleted"`
	LogsPurged     int64 `json:"logs_purged"`
	FilesMarked    int64 `json:"files_marked" doc:"Files that lost their last batch."`
	MoreRemain     bool  `json:"more_remain" doc:"A soft-deleted log remains to be purged."`
	CapReached     bool  `json:"cap_reached" doc:"It remains because max_batches was reached."`
}

// Validate has nothing to add to the tags.
func (*PurgeDeletedLogsRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.PurgeRows batches, producer states and logs: first those that
// release topics from the trash, then those that drop the logs without batches of the
// window, then the others.
func (r *PurgeDeletedLogsRequest) Begin(s Settings) Steps {
	return &releaseSteps{purgeSteps: r.steps(s), left: budget(r.MaxBatches)}
}

func (r *PurgeDeletedLogsRequest) steps(s Settings) *purgeSteps {
	return &purgeSteps{capped: r.MaxBatches > 0, command: purgeLogs{empty: true, after: beforeAllLogs, left: budget(r.MaxBatches), rows: s.PurgeRows}}
}

// purgeSteps carries the window, the budget and the position from part to part.
type purgeSteps struct {
	command purgeLogs
	begun   bool
	capped  bool
	full    bool // the last part took as many batches as it might
	cut     bool // the cap ended the window
	answer  PurgeDeletedLogsResponse
}

func (s *purgeSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	if !s.begun {
		if err := s.begin(tx); err != nil {
			return nil, err
		}
	}
	work, err := s.command.findWork(tx)
	if err == nil && !work && s.command.empty {
		s.command.empty = false
		s.command.after = beforeAllLogs
		work, err = s.command.findWork(tx)
	}
	if err != nil {
		return nil, err
	}
	if work {
		cmd := s.command
		return &cmd, nil
	}
	s.answer.MoreRemain, err = logsToPurge(tx)
	// Logs that were deleted meanwhile are left too, whatever the cap.
	s.answer.CapReached = s.answer.MoreRemain && s.capped && (s.cut || s.command.left <= 0)
	return nil, err
}

// logsToPurge says whether a soft-deleted log is left outside the trash.
func logsToPurge(tx *store.ReadTx) (some bool, err error) {
	err = tx.DeletedLogs(nil, func(store.DeletedLog) bool {
		some = true
		return false
	})
	return some, err
}

// begin ends the window at the last of as many logs as batches may go.
func (s *purgeSteps) begin(tx *store.ReadTx) error {
	s.begun = true
	s.command.end = beforeAllLogs
	seen := int64(0)
	return tx.DeletedLogs(nil, func(d store.DeletedLog) bool {
		s.command.end = d
		seen++
		s.cut = seen == s.command.left
		return !s.cut
	})
}

// Took is done when no soft-deleted log is left; else Next looks for more to do.
func (s *purgeSteps) Took(result any) bool {
	r := result.(purged)
	s.answer.BatchesDeleted += r.batches
	s.answer.LogsPurged += r.logs
	s.answer.FilesMarked += r.files
	s.command.left -= r.batches
	s.command.after = r.after
	s.full = r.batches == s.command.rows
	return !r.more
}

// Again goes on behind a part that was full, which left more of the same.
func (s *purgeSteps) Again() Command {
	if !s.full || s.command.left <= 0 {
		return nil
	}
	cmd := s.command
	return &cmd
}

func (s *purgeSteps) Answer() any { return &s.answer }

// purgeLogs is the logged command: one part of a purge.
type purgeLogs struct {
	empty bool             // only logs without batches go
	after store.DeletedLog // resume behind this log
	end   store.DeletedLog // last log of the window
	left  int64            // batches left of the client's cap
	rows  int64            // rows that the entry may take
}

// purged is the result of one part.
type purged struct {
	batches, logs, files int64
	after                store.DeletedLog // last log that is done with
	more                 bool             // a soft-deleted log is left
}

// beforeAllLogs is a position before all soft-deleted logs.
var beforeAllLogs = store.DeletedLog{DeletedAt: math.MinInt64}

func (*purgeLogs) Op() string { return "purge-deleted-logs" }

func (c *purgeLogs) fields() []any {
	return []any{&c.empty, &c.after.DeletedAt, &c.after.Key.Topic, &c.after.Key.Partition,
		&c.end.DeletedAt, &c.end.Key.Topic, &c.end.Key.Partition, &c.left, &c.rows}
}

// findWork moves the position up to a log that the command would change.
func (c *purgeLogs) findWork(tx *store.ReadTx) (found bool, err error) {
	var logErr error
	err = tx.DeletedLogs(&c.after, func(d store.DeletedLog) bool {
		var l store.Log
		if l, _, logErr = tx.Log(d.Key); logErr != nil || !c.inWindow(d) {
			return false
		}
		found = l.Batches() == 0 || (!c.empty && c.left > 0)
		if found || !c.empty {
			return false
		}
		c.after = d
		return true
	})
	return found, errors.Join(err, logErr)
}

func (c *purgeLogs) inWindow(d store.DeletedLog) bool {
	return cmp.Or(cmp.Compare(d.DeletedAt, c.end.DeletedAt), d.Key.Compare(c.end.Key)) <= 0
}

// Apply visits at most rows logs and takes at most rows rows from them.
func (c *purgeLogs) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	result := purged{after: c.after}
	logs := firstRows[store.DeletedLog]{limit: c.rows}
	err := tx.DeletedLogs(&c.after, func(d store.DeletedLog) bool { return c.inWindow(d) && logs.add(d) })
	if err != nil {
		return nil, err
	}
	p := purge{tx: tx, cmd: c, nowMs: nowMs, rows: c.rows, result: &result}
	for _, d := range logs.rows {
		done, err := p.log(d)
		if err != nil {
			return nil, err
		}
		if !done {
			break
		}
		result.after = d
	}
	result.more, err = logsToPurge(&tx.ReadTx)
	return result, err
}

// purge is one part under way.
type purge struct {
	tx     *store.WriteTx
	cmd    *purgeLogs
	nowMs  int64
	rows   int64 // left of the entry
	result *purged
}

// log purges one log as far as rows and the cap allow, and says whether it is
// done with: dropped, or not for this phase.
func (p *purge) log(d store.DeletedLog) (done bool, err error) {
	l, _, err := p.tx.Log(d.Key)
	if err != nil || p.rows <= 0 {
		return false, err
	}
	if p.cmd.empty && l.Batches() > 0 {
		p.rows--
		return true, nil
	}
	if err := p.trim(d.Key, &l); err != nil || l.Batches() > 0 {
		return false, err
	}
	dropped, err := dropProducers(p.tx, l.ID, p.rows)
	if p.rows -= dropped; err == nil {
		dropped, err = purgeAborts(p.tx, d.Key, &l, p.rows)
		p.rows -= dropped
	}
	if err != nil || p.rows <= 0 {
		return false, err
	}
	p.rows--
	p.result.logs++
	return true, p.tx.DropLog(d.Key)
}

// trim takes the oldest batches of the log.
func (p *purge) trim(key store.LogKey, l *store.Log) error {
	limit := min(p.rows, p.cmd.left-p.result.batches)
	t, err := p.tx.TrimBatches(l, p.nowMs, limit, func(*store.Batch) bool { return true })
	if err != nil || t.Batches == 0 {
		return err
	}
	p.rows -= t.Batches
	p.result.batches += t.Batches
	p.result.files += t.FilesMarked
	return p.tx.PutLog(key, *l)
}
