package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
)

// longEvery is how many seeds of whole clusters there are for each long one, which takes as much CPU as several short ones.
const longEvery = 24

// GenerateCluster is the scenario of a seed for a whole cluster. Most are short, and mix features. The others have the default
// time-outs, and judge pauses and health.
func GenerateCluster(seed uint64) *Scenario {
	if seed%longEvery == 0 {
		return GenerateLong(seed)
	}
	return GenerateMixed(seed)
}

// mixedLength is how long faults come in a short seed.
const mixedLength = 14 * time.Second

// Faults of short seeds, by what they need. One that stands twice comes twice as often.
var (
	// The bucket's faults are those that a store may have without breaking its contract.
	mixedKinds = []Kind{
		Kill, Kill, KillAtLog, KillAtLog, Power, PowerAtState, Stop, Stop, SlowLog, SlowNet, BadNet, Isolate,
		KillInCommit, KillInCommit, KillInCommit, StopInCommit, StopInCommit, StopInCommit,
		BucketFails, BucketSilent, BucketUnsure, BucketUnsure, BucketBusy, BucketSlow, BucketSlow, BucketNarrow,
	}
	disklessKinds = []Kind{Join, Leave, LostReplies, LostReplies, LateRequests, LateRequests, Deaf, Dumb, CutInCommit, CutInCommit}
	quorumKinds   = []Kind{Transfer, Transfer, Cut, OneWay, Blackout, LateApply, LateApply, LateApply, LostReplies, LateRequests}
)

// GenerateMixed is a short scenario, in which a few features meet under small limits. Those of with are among them.
func GenerateMixed(seed uint64, with ...mix.Feature) *Scenario {
	r := rand.New(rand.NewPCG(seed, 1))
	s := &Scenario{
		Seed: seed, Nodes: oneOf(r, 1, 1, 1, 3), TrailingLogs: 32 << r.IntN(5), SnapshotThreshold: 128 << r.IntN(4),
		PartRows: 1 << r.IntN(8), Brokers: true, Mix: mix.Draw(seed, with...),
	}
	s.Diskless = oneOf(r, 0, 1, 1, 2)
	if s.Nodes > 1 {
		s.Diskless = r.IntN(2)
	}
	s.Limits = drawLimits(r)
	if s.Mix.Has(mix.Fencing) {
		s.provokeFencing(r)
	}
	if s.Mix.Has(mix.UnknownCommits) {
		s.provokeUnknownCommits(r)
	}
	if s.Mix.Has(mix.Widening) {
		s.provokeWideningKills(r)
	}
	kinds := mixedKinds
	if s.Diskless > 0 {
		kinds = slices.Concat(kinds, disklessKinds)
	}
	if s.Nodes > 1 {
		kinds = slices.Concat(kinds, quorumKinds)
	}
	for range 1 + r.IntN(6) {
		s.Faults = append(s.Faults, s.mixedFault(r, oneOf(r, kinds...)))
	}
	if r.IntN(3) == 0 {
		s.Faults = append(s.Faults, slowCommits(r))
	}
	s.sortFaults()
	return s
}

// provokeUnknownCommits makes a stateless broker repeat commits of records whose outcome it does not know. The state has so little
// capacity for inline records that it rejects some of those retries, while the first attempt has been applied or is still in flight.
func (s *Scenario) provokeUnknownCommits(r *rand.Rand) {
	const percent = 30
	s.Diskless = max(s.Diskless, 1) // each broker meets a rejection at most every 5 s
	if s.Nodes == 1 {
		s.Diskless = 2
	}
	s.Limits.InlineMaxBytes = kafka.LargeBytes
	s.Limits.InlineRateBytes = 384 << 10
	s.Limits.InlineBytes = 8 << 10
	kind := oneOf(r, LateRequests, LateRequests, LostReplies)
	s.Faults = append(s.Faults, Fault{Kind: kind, Node: Leader, For: mixedLength - 2*time.Second, Arg: percent})
}

// provokeWideningKills adds two kills of a widening broker. They come late, because a new table has too few files for several passes.
func (s *Scenario) provokeWideningKills(r *rand.Rand) {
	for _, at := range []time.Duration{mixedLength / 2, mixedLength - 3*time.Second} {
		f := s.mixedFault(r, KillWidening)
		f.At = at
		s.Faults = append(s.Faults, f)
	}
}

// provokeFencing gives the cluster at least three brokers, and adds faults that fence a running or restarted broker.
func (s *Scenario) provokeFencing(r *rand.Rand) {
	s.Nodes = oneOf(r, 1, 3, 3, 5)
	s.Diskless = r.IntN(2)
	if s.Nodes == 1 {
		s.Diskless = 2
	}
	for range 1 + r.IntN(3) {
		at := ms(2000 + r.Int64N((mixedLength - 5*time.Second).Milliseconds()))
		s.Faults = append(s.Faults, s.fencingFault(r, oneOf(r, fencingKinds...), at))
	}
	// A later fault would end a stale coordinator before its successor has removed any member, so one fencing comes last.
	s.Faults = append(s.Faults, s.fencingFault(r, Fence, mixedLength-time.Second))
}

// fencingKinds need at least two machines.
var fencingKinds = []Kind{Firewall, Fence, QuickRestart}

func (s *Scenario) fencingFault(r *rand.Rand, kind Kind, at time.Duration) Fault {
	machines := s.Nodes + s.Diskless
	f := Fault{Kind: kind, At: at, Node: r.IntN(machines), To: r.IntN(machines)}
	switch kind {
	case Firewall:
		f.Arg = r.Int64N(int64(len(firewallShapes)))
		f.For = ms(oneOf[int64](r, 20, 500, 2000, 7000))
	case Fence:
		f.Arg = oneOf[int64](r, 0, 0, 1500, 7000)
		f.For = ms(f.Arg)
	case QuickRestart:
		f.Arg = oneOf[int64](r, 0, 500, 1000, 1500)
		f.For = time.Second
	}
	return f
}

// slowCommits makes a commit take longer than an upload, so that a producer's inline batches race with its objects. The other faults
// do that only for moments.
func slowCommits(r *rand.Rand) Fault {
	const length = 3 * time.Second
	at := ms(1000 + r.Int64N((mixedLength - length - time.Second).Milliseconds()))
	return Fault{Kind: SlowLog, Node: Leader, At: at, For: length, Arg: slowCommit.Milliseconds()}
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func (s *Scenario) mixedFault(r *rand.Rand, kind Kind) Fault {
	f := Fault{Kind: kind, Node: r.IntN(s.Nodes), To: r.IntN(s.Nodes), For: ms(100 + r.Int64N(1000)<<r.IntN(3))}
	f.At = ms(1000 + r.Int64N((mixedLength - 3*time.Second).Milliseconds()))
	isOfAnyMachine := slices.Contains(slices.Concat(machineKinds, bucketKinds, []Kind{KillInCommit, StopInCommit, CutInCommit}), kind)
	switch {
	case kind == Leave:
		f.Node = s.Nodes + r.IntN(s.Diskless)
	case kind == Transfer, kind != LateApply && r.IntN(4) == 0:
		f.Node = Leader
	case isOfAnyMachine:
		f.Node = r.IntN(s.Nodes + s.Diskless)
	}
	switch kind {
	case KillAtLog:
		f.Arg = 1 + r.Int64N(40)
	case PowerAtState:
		f.Arg = 1 + r.Int64N(200)
	case SlowNet, SlowLog:
		f.Arg = 20 << r.IntN(5)
	case LateApply, BucketSlow:
		f.Arg = 100 << r.IntN(5)
	case BucketFails, BucketSilent, BucketUnsure, BucketBusy:
		f.Arg = min(10+r.Int64N(120), 100)
	case KillInCommit, StopInCommit, CutInCommit:
		f.Arg = r.Int64N(int64(len(uploaders)))
	case BucketNarrow:
		f.Arg = 16 << r.IntN(5)
	case LostReplies, LateRequests:
		f.Arg = 5 << r.IntN(3)
		f.For *= 2
	}
	return f
}
