package sim

import (
	"fmt"
	"time"
)

// Kind is a kind of fault.
type Kind string

// The kinds of faults.
const (
	Kill          Kind = "kill"             // kill -9
	KillAtLog     Kind = "kill at log"      // at a write to the log or the promises
	KillAtState   Kind = "kill at state"    // at a change to the files of the state
	Power         Kind = "power"            // the machine goes off
	PowerAtLog    Kind = "power at log"     //
	PowerAtState  Kind = "power at state"   //
	Blackout      Kind = "blackout"         // all machines go off
	Stop          Kind = "stop"             // a proper stop, as of an upgrade
	Isolate       Kind = "isolate"          // nothing comes or goes
	Deaf          Kind = "deaf"             // nothing comes
	Dumb          Kind = "dumb"             // nothing goes
	Cut           Kind = "cut"              // between two nodes
	OneWay        Kind = "one way"          // from one node to another
	SlowNet       Kind = "slow network"     //
	BadNet        Kind = "bad network"      // connections break again and again
	Clock         Kind = "clock"            // set to another time, and back
	WrongBoot     Kind = "wrong boot"       // all machines go off, and come back with one wrong time
	SlowLog       Kind = "slow log"         //
	FullLog       Kind = "full log"         //
	FullState     Kind = "full state"       //
	Low           Kind = "low space"        //
	BadLogSync    Kind = "log sync fails"   //
	BadStateSync  Kind = "state sync fails" //
	BadRead       Kind = "log read fails"   //
	LyingSync     Kind = "lying sync"       // of the state, until the power fails
	Transfer      Kind = "transfer"         // of leadership
	Wipe          Kind = "wipe"             // a new disk
	RemoveAndJoin Kind = "remove and join"  // out of the cluster, and in again
)

// The further kinds of faults of a cluster with brokers. In such a cluster, Stop drains first.
const (
	Join          Kind = "join"           // a broker without disks is added
	Leave         Kind = "leave"          // one drains, and never returns
	Lose          Kind = "lose"           // the machine of one goes off for good
	BucketFails   Kind = "bucket fails"   // a percentage of the requests is rejected
	BucketSilent  Kind = "bucket silent"  // or has no effect and no response
	BucketUnsure  Kind = "bucket unsure"  // or has its effect and no response
	BucketBusy    Kind = "bucket busy"    // or is throttled
	BucketDenies  Kind = "bucket denies"  // all reads of objects that exist
	BucketAway    Kind = "bucket away"    // a proxy responds to everything with 404
	BucketSlow    Kind = "bucket slow"    // each request is delayed
	BucketNarrow  Kind = "bucket narrow"  // its bandwidth is limited
	BucketLags    Kind = "bucket lags"    // new objects appear late
	BucketReplica Kind = "bucket replica" // the endpoint leads to a copy of the bucket
	LostReplies   Kind = "lost replies"   // a percentage of what a node sends to other machines breaks its connection
	LateRequests  Kind = "late requests"  // or of what they send to it does, and arrives all the same, after its retry
	LateApply     Kind = "late apply"     // a node applies entries late
	KillInCommit  Kind = "kill in commit" // while the commit of an object that it has uploaded is in flight
	StopInCommit  Kind = "stop in commit" // the same with a proper stop, but without a drain
	CutInCommit   Kind = "cut in commit"  // or it hears nothing from then on
	KillWidening  Kind = "kill widening"  // kill -9 of the broker that is widening a table's columns
	Firewall      Kind = "firewall"       // connections between machines are reset and refused, as if a process had ended
	Fence         Kind = "fence"          // fence-broker for a running broker
	QuickRestart  Kind = "quick restart"  // kill -9, and a report of the crash that arrives after the restart
)

// The values of Fault.Node that are no machine's number.
const (
	Leader = -1 // the node that leads when the fault comes
	All    = -2 // for the faults of the bucket
	Zone   = -3 // for those too: all machines in the zone of the node To
)

// Fault is one thing that happens.
type Fault struct {
	Kind Kind
	At   time.Duration // since the cluster was whole
	For  time.Duration // how long it lasts, or the process is down
	Node int           // the number of a machine, of which the nodes come first; or Leader or All
	To   int           // the other node, where there are two
	Arg  int64         // which write, or how much
}

func machineName(number int) string { return string(rune('a' + number)) }

func (f Fault) String() string {
	where := machineName(f.Node)
	switch {
	case f.Kind == Join:
		where = ""
	case f.Node == Leader:
		where = "the leader"
	case f.Node == All:
		where = "all"
	case f.Node == Zone:
		where = "zone of " + machineName(f.To)
	}
	return fmt.Sprintf("%8.3fs  %-16s %-10s for %6.3fs%s", f.At.Seconds(), f.Kind, where, f.For.Seconds(), f.detail())
}

func (f Fault) detail() string {
	switch f.Kind {
	case Cut, OneWay:
		return ", to " + machineName(f.To)
	case FalseCrash:
		return fmt.Sprintf(", to %d nodes from %s on", f.Arg, machineName(f.To))
	case KillAtLog, KillAtState, PowerAtLog, PowerAtState:
		return fmt.Sprintf(", at write %d", f.Arg)
	case SlowNet, SlowLog, Clock, WrongBoot, BucketSlow, BucketLags, LateApply, Fence, QuickRestart:
		return fmt.Sprintf(", by %d ms", f.Arg)
	case BucketFails, BucketSilent, BucketUnsure, BucketBusy, LostReplies, LateRequests:
		return fmt.Sprintf(", %d %% of the requests", f.Arg)
	case KillInCommit, StopInCommit, CutInCommit:
		return ", of an object with " + uploaders[f.Arg]
	case Firewall:
		return ", for " + firewallShapes[f.Arg].name
	case BucketNarrow:
		return fmt.Sprintf(", %d KiB/s", f.Arg)
	case BucketReplica:
		if f.Arg == replicaForwards {
			return ", with forwarded reads"
		}
	}
	return ""
}
