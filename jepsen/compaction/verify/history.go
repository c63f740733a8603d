// Package verify checks what readers of compacted topics saw against what was written.
//
// Compaction may remove records, so a record that a reader lacks needs a reason that held when the read ended: a later
// committed record of its key, an expired tombstone, or retention. Check looks for that reason.
package verify

import "time"

// History is one round. Its times are of one clock, which faults do not affect.
type History struct {
	Logs         map[string]Rules
	Writes       []Write // a write's ID is its index
	Transactions map[string]Transaction
	Reads        []Read
	Skews        []Skew
	Orphans      []Orphan
	Missing      []string // objects that rows refer to
}

// Rules are those of a log's topic.
type Rules struct {
	Marked          bool
	MinLag          time.Duration
	DeleteRetention time.Duration
	Retention       time.Duration // 0 without the policy delete
}

// Unknown is the offset of a write that was not acknowledged.
const Unknown = -1

// Write is a record that was sent.
type Write struct {
	Log, Key    string
	Tombstone   bool
	Digest      uint32 // of all that must not change
	Offset      int64
	Sent        time.Time
	Transaction string // empty without
	GivenUp     bool   // its object was lost, and an operator has given the record up
}

// Transaction is in a history from when its commit was sent. One without an acknowledgement has committed if the final read
// of an unmarked log has a record of it.
type Transaction struct {
	CommitSent   time.Time
	Acknowledged bool
}

// Read is a reader's way through the offsets from From up to Next.
type Read struct {
	Log, Reader string
	Committed   bool
	From, Next  int64
	LogStart    int64 // the highest that it was told
	Begin, End  time.Time
	Records     []Record
	Stuck       string // why it did not get further, though it had to
	Phase       Phase
}

// Phase says when a read was made.
type Phase int

// Phases of a round.
const (
	UnderLoad Phase = iota
	Final           // all transactions have ended, and the broker has all writes
	Converged       // and compaction has had time to finish
)

// Record is what a reader got.
type Record struct {
	ID     int
	Offset int64
	Digest uint32
}

// Skew is a time in which the leader's clock may have been off by as much as the nodes tolerate.
type Skew struct {
	Begin, End time.Time
	By         time.Duration
}

// Orphan is a compactor's object that no file refers to.
type Orphan struct {
	Key    string
	Ended  bool // the process that put it
	Warned bool // its log names the object
	Later  int  // objects with records that it put afterwards
}
