// Package verify checks a history of Kafka transactions: what clients asked for and read, against the logs and group
// offsets at the end.
//
// Clients copy numbered records. A copy names its transaction and the record that it was made from, so the history
// need not list single writes. Times are microseconds of the wall clock, which clients in other processes share.
package verify

// History is everything that was observed in one round.
type History struct {
	Commits []Commit
	Acks    map[string]int64 // when a transaction's commit was acknowledged
	Fences  []Fence
	Losses  []Span // a restore may have undone the commits of this time
	Reads   []Read
	Waits   []Wait
	Logs    []Log
	Offsets map[string]map[int32]int64 // committed at the end, by group and source partition
}

// Span is a period of time.
type Span struct{ Begin, End int64 }

// Commit is recorded before a client asks to commit. A transaction without one must abort.
type Commit struct {
	Txn     string // unique name of the transaction
	ID      string // transactional id
	Group   string // whose offsets it commits; empty if none
	Records int
	Since   int64 // the producer had its epoch by this time
	At      int64
}

// Fence is a period in which the producer of a transactional id certainly lost its epoch.
type Fence struct {
	ID string // empty for all ids
	Span
}

// Source is a record of the source topic, whose numbers begin at 0 in each partition.
type Source struct {
	Partition int32
	Number    int64
}

// Record is a copy or a marker in a log.
type Record struct {
	Offset     int64
	ProducerID int64
	Epoch      int16
	Marker     Marker `json:",omitempty"`
	Txn        string `json:",omitempty"`
	Source     Source `json:",omitzero"`
}

// Marker is the type of a control record, or empty for data.
type Marker string

// The markers that end a transaction.
const (
	Committed Marker = "commit"
	Aborted   Marker = "abort"
)

// Read is what a read_committed consumer was given for the offsets From up to, but not including, Next.
type Read struct {
	Log, Reader string
	From, Next  int64
	Records     []Record
	At          int64 // when it had them
}

// Wait is the outcome of waiting, for longer than any transaction may last, until the last stable offset reaches Want.
type Wait struct {
	Log          string
	Want, Stable int64
}

// Log is a whole partition with its markers, as one broker served it at the end.
type Log struct {
	Name, Broker string
	Records      []Record
}
