package ops

import "github.com/cpnode/cpnode/store"

// ExpireReplaysRequest removes cached commit responses that are too old to be replayed. Whether a retry is replayed depends
// on the clock alone.
type ExpireReplaysRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum rows to remove; 0 = no limit."`
}

// ExpireReplaysResponse has the number of cached responses that were removed. Next is always empty: the oldest are removed first,
// so no cursor is needed.
type ExpireReplaysResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*ExpireReplaysRequest) Validate(Limits) error { return nil }

// Begin returns steps whose entries each remove at most s.ExpireRows cached responses.
func (r *ExpireReplaysRequest) Begin(s Settings) Steps {
	return &expireSteps{
		capLeft: capOrUnlimited(r.MaxRows), rowsPerEntry: s.ExpireRows,
		command: func(asOfMs, rows int64) expiryCommand {
			return &dropReplays{asOfMs: asOfMs, retentionMs: s.ReplayRetentionMs, rows: rows}
		},
		respond: func(removed int64) any { return &ExpireReplaysResponse{Removed: removed} },
	}
}

// expiryCommand is a command that removes expired rows from the front of a table that is ordered by age.
type expiryCommand interface {
	Command
	// hasWork reports whether the command would remove at least one row.
	hasWork(tx *store.ReadTx, nowMs int64) (bool, error)
}

// expiryResult is the result of an expiryCommand.
type expiryResult struct {
	removed int64
	more    bool // expired rows remain
}

// dropOldest implements Apply for an expiryCommand. It removes at most rows of the rows that scan yields, by calling drop.
func dropOldest[T any](tx *store.WriteTx, nowMs, rows int64, scan expiredScan[T], drop func(T) error) (any, error) {
	found := rowCollector[T]{limit: rows}
	if err := scan(&tx.ReadTx, nowMs, found.add); err != nil {
		return nil, err
	}
	return expiryResult{int64(len(found.rows)), found.more}, each(found.rows, drop)
}

// expiredScan calls yield for the rows that have expired at nowMs, oldest first, until yield returns false.
type expiredScan[T any] func(tx *store.ReadTx, nowMs int64, yield func(T) bool) error

// anyExpired implements hasWork for an expiryCommand. It reports whether scan yields a row.
func anyExpired[T any](tx *store.ReadTx, nowMs int64, scan expiredScan[T]) (bool, error) {
	var found rowCollector[T]
	err := scan(tx, nowMs, found.add)
	return found.more, err
}

// expireSteps is the Steps that repeats an expiryCommand until no expired row is left, or the client's cap is used up.
type expireSteps struct {
	clock        requestClock
	capLeft      int64 // rows that the client's cap still allows to remove
	rowsPerEntry int64 // rows that one entry may remove
	command      func(asOfMs, rows int64) expiryCommand
	respond      func(removed int64) any
	removed      int64
}

// Next returns a command if a row has expired. All entries of a request use the time of the first as their cutoff.
func (s *expireSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	cmd := s.command(s.clock.asOf(nowMs), min(s.rowsPerEntry, s.capLeft))
	found, err := cmd.hasWork(tx, nowMs)
	if err != nil || !found {
		return nil, err
	}
	return cmd, nil
}

// Took ends the request when no expired row is left, or the cap is used up.
func (s *expireSteps) Took(result any) bool {
	r := result.(expiryResult)
	s.removed += r.removed
	s.capLeft -= r.removed
	return !r.more || s.capLeft <= 0
}

func (s *expireSteps) Answer() any { return s.respond(s.removed) }

// dropReplays is the log command of expire-replays. A replay is the stored data from which a repeated commit gets its original
// response: see commit_replay.go.
type dropReplays struct {
	asOfMs      int64  // when the request began
	retentionMs int64  // how long a replay is kept
	rows        int64  // replays that the entry may remove
	from        uint64 // the file id to start at; logged only if it is not 0, under skipsFutureReplays
}

func (*dropReplays) Op() string { return "expire-replays" }

func (c *dropReplays) fields() []any {
	return []any{&c.asOfMs, &c.retentionMs, &c.rows, later{&c.from}}
}

// Apply removes at most c.rows expired replays. They are ordered by file id, which grows with the clock, so the oldest come
// first. c.from skips those that were stamped by a clock that was ahead.
func (c *dropReplays) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.scanExpired, tx.DropReplay)
}

// scanExpired yields the ids of the files whose replay has expired. It stops at the first one that has not.
func (c *dropReplays) scanExpired(tx *store.ReadTx, nowMs int64, yield func(uint64) bool) error {
	return tx.ReplaysFrom(c.from, func(fileID uint64, clockMs int64) bool {
		return min(c.asOfMs, nowMs)-clockMs > c.retentionMs && yield(fileID)
	})
}

// hasWork reports whether a replay has expired. It also sets c.from for the entry.
func (c *dropReplays) hasWork(tx *store.ReadTx, nowMs int64) (found bool, err error) {
	if rulesOf(tx).skipsFutureReplays() {
		c.from, err = skipFutureReplays(tx, min(c.asOfMs, nowMs))
	}
	if err != nil {
		return false, err
	}
	return anyExpired(tx, nowMs, c.scanExpired)
}

// skipFutureReplays returns the file id after the leading replays whose time is in the future, or 0 if the first replay is not.
//
// Such replays exist after the state's clock has been set back. They stay until their own time has come, but must not block the
// expiry of the replays behind them, which were committed after the correction.
func skipFutureReplays(tx *store.ReadTx, nowMs int64) (uint64, error) {
	firstReplayFrom := func(from uint64) (id uint64, ahead bool, err error) {
		err = tx.ReplaysFrom(from, func(fileID uint64, clockMs int64) bool {
			id = fileID
			ahead = clockMs > nowMs
			return false
		})
		return id, ahead, err
	}
	at, ahead, err := firstReplayFrom(0)
	if err != nil || !ahead {
		return 0, err
	}
	// Binary search over file ids, which have gaps. The replay of file `at` is always one from the future.
	for end := tx.Meta().LastFileID + 1; end-at > 1; {
		middle := at + (end-at)/2
		id, ahead, err := firstReplayFrom(middle)
		if err != nil {
			return 0, err
		}
		if ahead && id < end {
			at = id
		} else {
			end = middle
		}
	}
	return at + 1, nil
}
