package ops

import (
	"cmp"
	"errors"
	"math"

	"github.com/cpnode/cpnode/store"
)

// The purge removes what a soft delete (topics_delete.go) has left behind: the batches, producer states, aborted transactions and
// rows of deleted logs. It deletes no objects. A file that loses its last batch is only marked for deletion
// (files_get_to_delete.go). An inline file has no object, so its content is dropped at once, and it is not counted as marked.
//
// The store queues deleted logs by the time of their deletion. One request works through that queue in these steps:
//
//  1. releaseSteps (topics_release.go) adds the logs of the topics whose time in the trash is over.
//  2. purgeSteps.setWindow fixes the window: the oldest max_batches logs of the queue. The request touches no others, so it
//     ends even if more topics are deleted meanwhile.
//  3. The first phase drops the logs in the window that have no batches. It runs first so that they need not wait behind a
//     large log, which may use up the cap of many requests.
//  4. The second phase removes batches, oldest log first, and drops each log that becomes empty.
//
// Two limits apply. The cap, which is the client's max_batches, bounds the batches that the whole request removes, and the logs in
// its window. The producer states and aborted transactions of those logs are not charged to it, so their number adds to the number
// of entries. The row budget, Settings.PurgeRows, bounds each log entry, and thereby the time for which a commit can be delayed
// behind it.
//
// Every entry leaves a consistent state, and the queue is the only durable record of progress. After a failure or a change of
// leader, the next request simply starts at the head of the queue again.

// PurgeDeletedLogsRequest removes the data of soft-deleted logs, oldest deletion first. It first removes the empty logs
// among the oldest `max_batches` logs, then up to `max_batches` batches. A log and its producer state are removed with its
// last batch, and a topic with its last log. A file with no remaining batches is marked for deletion. If `more_remain` is
// true, call it again. `cap_reached` means that the purge stopped at the limit.
//
// Topics in the trash are kept until their purge time, and until their active tables have all records. They do not count for
// `more_remain` before then.
type PurgeDeletedLogsRequest struct {
	MaxBatches int64 `json:"max_batches" min:"0" doc:"Maximum batches to remove and soft-deleted logs to examine; 0 = no limit."`
}

// PurgeDeletedLogsResponse counts what the request has removed, and tells whether more is left.
type PurgeDeletedLogsResponse struct {
	BatchesDeleted int64 `json:"batches_deleted"`
	LogsPurged     int64 `json:"logs_purged"`
	FilesMarked    int64 `json:"files_marked" doc:"Files that lost their last batch."`
	MoreRemain     bool  `json:"more_remain" doc:"A soft-deleted log remains to be purged."`
	CapReached     bool  `json:"cap_reached" doc:"A log remains because max_batches was reached."`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*PurgeDeletedLogsRequest) Validate(Limits) error { return nil }

// Begin returns steps that first release the due topics from the trash, and then purge. Each entry of the purge removes at most
// s.PurgeRows rows. While clocks are not trusted, the leader leaves the trash alone: see write_ages.go.
func (r *PurgeDeletedLogsRequest) Begin(s Settings) Steps {
	return &releaseSteps{purgeSteps: r.newPurgeSteps(s), capLeft: capOrUnlimited(r.MaxBatches)}
}

// newPurgeSteps returns the steps of the purge itself, positioned at the start of the first phase.
func (r *PurgeDeletedLogsRequest) newPurgeSteps(s Settings) *purgeSteps {
	return &purgeSteps{
		capped:  r.MaxBatches > 0,
		command: purgeLogs{empty: true, after: beforeAllLogs, left: capOrUnlimited(r.MaxBatches), rows: s.PurgeRows},
	}
}

// purgeSteps is the Steps of the purge. It exists only in the leader's memory, and carries the progress from one entry to the next.
type purgeSteps struct {
	command      purgeLogs // the next command: the phase, the cursor, the window and the rest of the cap
	hasWindow    bool      // command.end has been determined
	capped       bool      // the client has set max_batches
	entryWasFull bool      // the latest entry spent its whole row budget on batches
	windowCapped bool      // the window ends at the cap, so the queue may continue behind it
	response     PurgeDeletedLogsResponse
}

// Next returns the command for the next entry. If the window has no work left that the cap allows, it completes the response instead.
func (s *purgeSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	if !s.hasWindow {
		if err := s.setWindow(tx); err != nil {
			return nil, err
		}
	}
	hasWork, err := s.command.findWork(tx)
	if err == nil && !hasWork && s.command.empty {
		// The first phase is complete. The second starts at the head of the queue again.
		s.command.empty = false
		s.command.after = beforeAllLogs
		hasWork, err = s.command.findWork(tx)
	}
	if err != nil {
		return nil, err
	}
	if hasWork {
		// Return a copy, because Took modifies s.command.
		cmd := s.command
		return &cmd, nil
	}
	s.response.MoreRemain, err = hasLogsToPurge(tx)
	// Logs may also remain because they were deleted after the window was fixed. That alone does not mean that the cap was reached.
	s.response.CapReached = s.response.MoreRemain && s.capped && (s.windowCapped || s.command.left <= 0)
	return nil, err
}

// hasLogsToPurge reports whether any log is queued for the purge. Logs of topics in the trash are not.
func hasLogsToPurge(tx *store.ReadTx) (found bool, err error) {
	err = tx.DeletedLogs(nil, func(store.DeletedLog) bool {
		found = true
		return false
	})
	return found, err
}

// setWindow ends the window at the last queued log, or after as many logs as the cap allows batches. This also bounds the work of
// a request on empty logs, which use up none of the cap.
func (s *purgeSteps) setWindow(tx *store.ReadTx) error {
	s.hasWindow = true
	s.command.end = beforeAllLogs
	seen := int64(0)
	return tx.DeletedLogs(nil, func(d store.DeletedLog) bool {
		s.command.end = d
		seen++
		s.windowCapped = seen == s.command.left
		return !s.windowCapped
	})
}

// Took adds an entry's result to the response, and advances the cursor. The request is complete if the queue is empty. Otherwise
// nextWithoutRead or Next decides whether it continues.
func (s *purgeSteps) Took(result any) bool {
	r := result.(purgeResult)
	s.response.BatchesDeleted += r.batches
	s.response.LogsPurged += r.logs
	s.response.FilesMarked += r.files
	s.command.left -= r.batches
	s.command.after = r.after
	s.entryWasFull = r.batches == s.command.rows
	return !r.more
}

// nextWithoutRead continues after an entry that spent its whole budget on batches, since more of them probably follow. In all
// other cases it returns nil, so that Next can change the phase or end the request.
func (s *purgeSteps) nextWithoutRead() Command {
	if !s.entryWasFull || s.command.left <= 0 {
		return nil
	}
	cmd := s.command
	return &cmd
}

func (s *purgeSteps) Answer() any { return &s.response }

// purgeLogs is the log command of purge-deleted-logs: one bounded part of a purge. It carries all of its limits, so every node
// removes the same rows.
type purgeLogs struct {
	empty bool             // "only empty logs": the first phase, which drops only logs that have no batches
	after store.DeletedLog // the cursor: the entry starts after this log
	end   store.DeletedLog // the last log of the window
	left  int64            // what is left of the client's cap: how many more batches the request may remove
	rows  int64            // the row budget of this entry
}

// purgeResult is the result of one purgeLogs entry.
type purgeResult struct {
	batches, logs, files int64            // batches removed, logs dropped, and files marked for deletion
	after                store.DeletedLog // the new cursor: the last log that is finished for this phase
	more                 bool             // the queue is not empty
}

// beforeAllLogs is a cursor that precedes every log in the queue.
var beforeAllLogs = store.DeletedLog{DeletedAt: math.MinInt64}

func (*purgeLogs) Op() string { return "purge-deleted-logs" }

func (c *purgeLogs) fields() []any {
	return []any{&c.empty, &c.after.DeletedAt, &c.after.Key.Topic, &c.after.Key.Partition,
		&c.end.DeletedAt, &c.end.Key.Topic, &c.end.Key.Partition, &c.left, &c.rows}
}

// findWork reports whether the command would change a log in the window. In the first phase it also advances c.after past the
// logs that still have batches, so that no entry is spent on skipping them.
func (c *purgeLogs) findWork(tx *store.ReadTx) (found bool, err error) {
	var logErr error
	err = tx.DeletedLogs(&c.after, func(d store.DeletedLog) bool {
		var l store.Log
		l, _, logErr = tx.Log(d.Key)
		if logErr != nil || !c.inWindow(d) {
			return false
		}
		// An empty log can be dropped in either phase, even if the cap is used up. The second phase works strictly in order, so
		// its first log decides.
		found = l.Batches() == 0 || (!c.empty && c.left > 0)
		if found || !c.empty {
			return false
		}
		c.after = d
		return true
	})
	return found, errors.Join(err, logErr)
}

// inWindow reports whether d is at or before the end of the window, in the order of the queue.
func (c *purgeLogs) inWindow(d store.DeletedLog) bool {
	return cmp.Or(cmp.Compare(d.DeletedAt, c.end.DeletedAt), d.Key.Compare(c.end.Key)) <= 0
}

// Apply purges the logs after the cursor, in order, until the row budget, the cap or the window ends. It visits at most c.rows
// logs and removes at most c.rows rows. The result is a purgeResult.
func (c *purgeLogs) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	result := purgeResult{after: c.after}
	// Collect the logs first, because dropping one modifies the queue that is being scanned.
	logs := rowCollector[store.DeletedLog]{limit: c.rows}
	err := tx.DeletedLogs(&c.after, func(d store.DeletedLog) bool { return c.inWindow(d) && logs.add(d) })
	if err != nil {
		return nil, err
	}
	p := purgeEntry{tx: tx, cmd: c, nowMs: nowMs, rowsLeft: c.rows, result: &result}
	for _, d := range logs.rows {
		done, err := p.purgeLog(d)
		if err != nil {
			return nil, err
		}
		// The cursor stays before an unfinished log, so that the next entry resumes with it.
		if !done {
			break
		}
		result.after = d
	}
	result.more, err = hasLogsToPurge(&tx.ReadTx)
	return result, err
}

// purgeEntry holds the state of one call of purgeLogs.Apply.
type purgeEntry struct {
	tx       *store.WriteTx
	cmd      *purgeLogs
	nowMs    int64
	rowsLeft int64 // what is left of the entry's row budget
	result   *purgeResult
}

// purgeLog purges one log as far as the row budget and the cap allow. done means that the cursor may pass the log: it was either
// dropped, or skipped in the first phase.
func (p *purgeEntry) purgeLog(d store.DeletedLog) (done bool, err error) {
	l, _, err := p.tx.Log(d.Key)
	if err != nil || p.rowsLeft <= 0 {
		return false, err
	}
	if p.cmd.empty && l.Batches() > 0 {
		// Skipping costs a row too, because the log had to be read.
		p.rowsLeft--
		return true, nil
	}
	// The order matters. Batches, producer states and aborts are only removed by way of the log's row, so that row must go last.
	// If the budget ends earlier, the log stays in the queue, and the next entry continues with what is left of it.
	if err := p.removeBatches(d.Key, &l); err != nil || l.Batches() > 0 {
		return false, err
	}
	dropped, err := dropProducers(p.tx, l.ID, p.rowsLeft)
	if err != nil {
		return false, err
	}
	p.rowsLeft -= dropped
	dropped, err = purgeAborts(p.tx, d.Key, &l, p.rowsLeft)
	if err != nil {
		return false, err
	}
	p.rowsLeft -= dropped
	// With budget left over, both calls above have removed all of their rows. Without it, some may remain.
	if p.rowsLeft <= 0 {
		return false, nil
	}
	p.rowsLeft--
	p.result.logs++
	return true, p.tx.DropLog(d.Key)
}

// removeBatches removes the oldest batches of l, as many as both the row budget and the cap allow, and stores the updated row. The
// store marks each file that loses its last batch for deletion, or drops its content if it is inline.
func (p *purgeEntry) removeBatches(key store.LogKey, l *store.Log) error {
	limit := min(p.rowsLeft, p.cmd.left-p.result.batches)
	t, err := p.tx.TrimBatches(l, p.nowMs, limit, func(*store.Batch) bool { return true })
	if err != nil || t.Batches == 0 {
		return err
	}
	p.rowsLeft -= t.Batches
	p.result.batches += t.Batches
	p.result.files += t.FilesMarked
	return p.tx.PutLog(key, *l)
}
