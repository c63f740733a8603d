package ops

import "github.com/cpnode/cpnode/store"

// ExpireReplaysRequest removes cached commit responses that are too old to be replayed. Whether a retry is replayed depends
// on the clock alone.
type ExpireReplaysRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum rows to remove; 0 = no limit."`
}

// ExpireReplaysResponse counts the replays removed. Next is always empty: the
// oldest go first.
type ExpireReplaysResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate has nothing to add to the tags.
func (*ExpireReplaysRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.ExpireRows replays.
func (r *ExpireReplaysRequest) Begin(s Settings) Steps {
	return &expireSteps{
		left: budget(r.MaxRows), rows: s.ExpireRows,
		command: func(asOfMs, rows int64) expiring {
			return &dropReplays{asOfMs: asOfMs, retentionMs: s.ReplayRetentionMs, rows: rows}
		},
		respond: func(removed int64) any { return &ExpireReplaysResponse{Removed: removed} },
	}
}

// expiring is a command that removes the oldest rows of a kind.
type expiring interface {
	Command
	// finds says whether there is one to remove.
	finds(tx *store.ReadTx, nowMs int64) (bool, error)
}

// expired is the result of such a command.
type expired struct {
	removed int64
	more    bool
}

// dropOldest is the Apply of such a command: past finds the rows, and drop removes one.
func dropOldest[T any](tx *store.WriteTx, nowMs, rows int64, past func(*store.ReadTx, int64, func(T) bool) error, drop func(T) error) (any, error) {
	found := firstRows[T]{limit: rows}
	if err := past(&tx.ReadTx, nowMs, found.add); err != nil {
		return nil, err
	}
	return expired{int64(len(found.rows)), found.more}, each(found.rows, drop)
}

// findsOldest is its finds.
func findsOldest[T any](tx *store.ReadTx, nowMs int64, past func(*store.ReadTx, int64, func(T) bool) error) (bool, error) {
	var found firstRows[T]
	err := past(tx, nowMs, found.add)
	return found.more, err
}

// expireSteps goes on while there are rows to remove and the client's cap allows.
type expireSteps struct {
	began   cutOff
	left    int64 // of the client's cap
	rows    int64
	command func(asOfMs, rows int64) expiring
	respond func(removed int64) any
	removed int64
}

func (s *expireSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	cmd := s.command(s.began.asOf(nowMs), min(s.rows, s.left))
	found, err := cmd.finds(tx, nowMs)
	if err != nil || !found {
		return nil, err
	}
	return cmd, nil
}

func (s *expireSteps) Took(result any) bool {
	r := result.(expired)
	s.removed += r.removed
	s.left -= r.removed
	return !r.more || s.left <= 0
}

func (s *expireSteps) Answer() any { return s.respond(s.removed) }

// dropReplays is the logged command.
type dropReplays struct {
	asOfMs      int64
	retentionMs int64
	rows        int64
	from        uint64 // file id to begin at; logged where it is not 0, from ClockLevel on
}

func (*dropReplays) Op() string { return "expire-replays" }

func (c *dropReplays) fields() []any {
	return []any{&c.asOfMs, &c.retentionMs, &c.rows, later{&c.from}}
}

// Apply removes at most rows replays. File ids grow with the clock, so the
// oldest stand first; those that a wrong clock stamped may be left out by from.
func (c *dropReplays) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.past, tx.DropReplay)
}

// past yields the files whose commit is no longer replayed.
func (c *dropReplays) past(tx *store.ReadTx, nowMs int64, yield func(uint64) bool) error {
	return tx.ReplaysFrom(c.from, func(fileID uint64, clockMs int64) bool {
		return min(c.asOfMs, nowMs)-clockMs > c.retentionMs && yield(fileID)
	})
}

func (c *dropReplays) finds(tx *store.ReadTx, nowMs int64) (found bool, err error) {
	if tx.Meta().FeatureLevel >= ClockLevel {
		c.from, err = behindFuture(tx, min(c.asOfMs, nowMs))
	}
	if err != nil {
		return false, err
	}
	return findsOldest(tx, nowMs, c.past)
}

// behindFuture is where the replays begin that no clock ahead has stamped, 0 where those are
// the first. The others stay until their own time has come, and must not keep what was
// committed after the clock had been set back.
func behindFuture(tx *store.ReadTx, nowMs int64) (uint64, error) {
	future := func(from uint64) (id uint64, ahead bool, err error) {
		err = tx.ReplaysFrom(from, func(fileID uint64, clockMs int64) bool {
			id = fileID
			ahead = clockMs > nowMs
			return false
		})
		return id, ahead, err
	}
	at, ahead, err := future(0)
	if err != nil || !ahead {
		return 0, err
	}
	for end := tx.Meta().LastFileID + 1; end-at > 1; {
		middle := at + (end-at)/2
		id, ahead, err := future(middle)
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
