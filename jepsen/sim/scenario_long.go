package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// bucketKinds are the faults of a machine's path to the bucket.
var bucketKinds = []Kind{
	BucketFails, BucketSilent, BucketUnsure, BucketBusy, BucketDenies, BucketAway, BucketSlow, BucketNarrow, BucketLags,
}

// isOfBucket includes BucketReplica. That is only ever a scenario's sole fault, because it loses records if its victim is killed.
func (k Kind) isOfBucket() bool { return k == BucketReplica || slices.Contains(bucketKinds, k) }

// plannedKinds are what an operator does to a healthy cluster.
var plannedKinds = []Kind{Stop, Stop, Stop, Transfer, Join, Leave}

// machineKinds are those faults of nodes that a broker without disks can have too.
var machineKinds = []Kind{Kill, Power, Stop, Isolate, Deaf, Dumb, Cut, OneWay, SlowNet, BadNet}

// GenerateLong is a scenario for a whole cluster with default time-outs. Two seeds in five have many faults at once. The others have one
// at a time, under which clients must go on too: planned changes, or a sickness of the bucket that outlasts the bound on a pause.
func GenerateLong(seed uint64) *Scenario {
	r := rand.New(rand.NewPCG(seed, 1))
	s := &Scenario{
		Seed: seed, Nodes: 3, TrailingLogs: 512 << r.IntN(4), SnapshotThreshold: 512 << r.IntN(3), PartRows: 16 << r.IntN(6),
		Brokers: true, Diskless: 1 + r.IntN(2), SmallInline: r.IntN(3) > 0, Heavy: r.IntN(3) == 0, Transactions: r.IntN(2) == 0,
	}
	switch r.IntN(5) {
	case 0:
		s.planChanges(r)
	case 1, 2:
		s.planSickness(r)
	default:
		s.planStorm(r)
	}
	return s
}

// changeEvery leaves time for a drain, a restart, and the return of the clients.
const changeEvery = 25 * time.Second

func (s *Scenario) planChanges(r *rand.Rand) {
	for at := time.Duration(0); at < Length; at += changeEvery {
		f := s.brokerFault(r, plannedKinds[r.IntN(len(plannedKinds))])
		f.At = at + ms(r.Int64N(3000))
		s.Faults = append(s.Faults, f)
	}
}

// maxBrokers include those of the nodes.
const maxBrokers = 12

// planSickness gives one fault of the bucket to one machine, to a zone, or to all.
func (s *Scenario) planSickness(r *rand.Rand) {
	s.JudgesHealth = true
	s.Diskless = r.IntN(maxBrokers - s.Nodes + 1)
	f := s.brokerFault(r, bucketKinds[r.IntN(len(bucketKinds))])
	if r.IntN(2) == 0 {
		f.Node = []int{All, Zone}[r.IntN(2)]
		f.To = r.IntN(s.Nodes)
	}
	f.At = ms(r.Int64N(15_000))
	f.For = ms(25_000 + r.Int64N(15_000))
	if r.IntN(5) == 0 {
		f.Kind = BucketReplica
		f.Arg = r.Int64N(2) // replicaForwards, or not
	}
	s.Faults = append(s.Faults, f)
}

func (s *Scenario) planStorm(r *rand.Rand) {
	ownKinds := slices.Concat(bucketKinds, plannedKinds, []Kind{Lose})
	for range 2 + r.IntN(maxFaults/2) {
		f := s.fault(r)
		switch {
		case r.IntN(2) == 0:
			f = s.brokerFault(r, ownKinds[r.IntN(len(ownKinds))])
		case slices.Contains(machineKinds, f.Kind) && r.IntN(3) == 0:
			f.Node = s.Nodes + r.IntN(s.Diskless)
		}
		s.Faults = append(s.Faults, f)
	}
	for range r.IntN(3) {
		s.Faults = append(s.Faults, s.fencingFault(r, oneOf(r, fencingKinds...), ms(r.Int64N(Length.Milliseconds()))))
	}
	s.sortFaults()
}

func (s *Scenario) brokerFault(r *rand.Rand, kind Kind) Fault {
	f := Fault{Kind: kind, At: ms(r.Int64N(Length.Milliseconds())), For: ms(200 + r.Int64N(3000)), Node: r.IntN(s.Nodes + s.Diskless)}
	if r.IntN(4) == 0 || kind == Transfer {
		f.Node = Leader
	}
	if slices.Contains(bucketKinds, kind) {
		f.For <<= r.IntN(4)
		if r.IntN(3) == 0 {
			f.Node = All
		}
	}
	switch kind {
	case Leave, Lose:
		f.Node = s.Nodes + r.IntN(s.Diskless)
	case BucketFails, BucketSilent, BucketUnsure, BucketBusy:
		f.Arg = min(1+r.Int64N(150), 100)
	case BucketSlow:
		f.Arg = 250 + r.Int64N(5000)
	case BucketNarrow:
		f.Arg = 64 << r.IntN(7)
	case BucketLags:
		f.Arg = 50 << r.IntN(9)
	}
	return f
}

// isOutage reports whether a fault can keep a broker from sending its clients elsewhere. The bound on their pauses then counts from
// its end.
func (f Fault) isOutage() bool {
	return !slices.Contains(plannedKinds, f.Kind) && !f.Kind.isOfBucket()
}

// isCalm reports whether the faults come one at a time, and none is an outage. Then no process ends without a drain, and a majority
// of the nodes is always there.
func (s *Scenario) isCalm() bool {
	for i, f := range s.Faults {
		follows := i > 0 && f.At < s.Faults[i-1].At+s.Faults[i-1].For+2*drainTime
		if follows || f.isOutage() {
			return false
		}
	}
	return true
}

// disturbsBucket reports whether any fault is one of the bucket.
func (s *Scenario) disturbsBucket() bool {
	return slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind.isOfBucket() })
}
