package verify

import "time"

// Span is a part of a run. All times of this package count from the run's start.
type Span struct{ Begin, End time.Duration }

func (s Span) length() time.Duration { return max(0, s.End-s.Begin) }

func (s Span) within(other Span) Span { return Span{max(s.Begin, other.Begin), min(s.End, other.End)} }

// Overlap is how much of the span the others cover, which must not overlap each other.
func (s Span) Overlap(others []Span) (sum time.Duration) {
	for _, other := range others {
		sum += other.within(s).length()
	}
	return sum
}

// Route is the way of a topic's records.
type Route string

// The routes.
const (
	Log    Route = "log"
	Bucket Route = "bucket"
)

// Stream is what one producer or consumer got done in one partition.
type Stream struct {
	Library   string
	Consumer  bool
	Route     Route
	Partition int
	// Steps are the times at which a record was acknowledged, or read for the first time, in order.
	Steps []time.Duration
}

// Alert is a rule of deploy/prometheus/rules.yml whose expression holds.
type Alert struct {
	Name   string
	Cause  string // its label of that name, if it has one
	Broker string // that it is about
}

// Sample is a part of what an operator sees at one time. What was not asked for, or got no response, is empty.
type Sample struct {
	At time.Duration
	// Listed are the brokers in the Metadata of a healthy one.
	Listed []string
	// RaftLeader is empty if no node says that it leads.
	RaftLeader string
	// RecoveryPoint is the age of the latest change that the bucket's archive has.
	RecoveryPoint time.Duration
	Alerts        []Alert
	// Unready has the reason of each process whose /readyz responds with 503.
	Unready map[string]string
	// Status is the output of `cpnode cluster status`.
	Status string
}

// Reaction is what the cluster is to do about the victims of a fault.
type Reaction int

// The reactions.
const (
	// Unspecified is for faults that may take any broker away, such as kills.
	Unspecified Reaction = iota
	// NothingMoves keeps all brokers and the raft leader.
	NothingMoves
	// MayWithdraw lets the victim leave Metadata once.
	MayWithdraw
	// Withdraws has the victim leave Metadata once, until the fault is over, and has its /readyz say why.
	Withdraws
)

// Expectation is what is promised under a fault.
type Expectation struct {
	Reaction Reaction
	// Alerts are without a Broker. If there are any, one of them must name the victim.
	Alerts []Alert
	// Cause is a regular expression. With Alerts, a line of the status must match it and name the victim.
	Cause string
	// NoHealthyBucket excuses the streams of the route Bucket while the fault lasts.
	NoHealthyBucket bool
	// NoArchive lifts the bound on the recovery point.
	NoArchive bool
	// ClientsCutOff lifts the bound on pauses, since the clients' own time-outs decide.
	ClientsCutOff bool
	// Crash says that a broker goes without a drain, which costs the consumers of kafka-go their membership.
	Crash bool
	// Killed means that one process ends, and its machine refuses connections. MaxPauseAfterKill then applies.
	Killed bool
	// Outage says that a broker freezes, or that the quorum may be lost. Some clients have no healthy way then, so pauses count
	// from the end of the fault.
	Outage bool
}

// Overload is how a bucket was used that takes less than is offered.
type Overload struct {
	Measured       Span
	BytesPerSecond float64 // that the bucket takes
	Acknowledged   int64   // bytes
}

// Episode is the history of one fault.
type Episode struct {
	Name    string
	Brokers []string
	Victims []string
	Want    Expectation
	Fault   Span
	// Watched lasts from the beginning of the fault until the cluster and the clients have recovered, or should have.
	Watched Span
	Streams []Stream
	Samples []Sample
	// Starved are the times when the machine ran nobody. They do not overlap.
	Starved []Span
	// Unread describes the acknowledged records that their group had not read in the end.
	Unread   []string
	Overload *Overload
}

// starvedIn is for how much of a span the machine was starved.
func (e *Episode) starvedIn(s Span) time.Duration { return s.Overlap(e.Starved) }

// net is the length of a span without the time for which the machine was starved.
func (e *Episode) net(s Span) time.Duration { return s.length() - e.starvedIn(s) }
