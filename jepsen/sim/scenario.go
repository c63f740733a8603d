package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/raftnode"
)

// Scenario is all that a seed decides: the cluster and what happens to it. What its
// clients do follows from the seed and from what they are answered.
type Scenario struct {
	Seed  uint64
	Nodes int
	// Faults are in the order of their times.
	Faults []Fault

	// TrailingLogs, SnapshotThreshold and PartRows are small, so that states are sent and
	// operations split.
	TrailingLogs, SnapshotThreshold uint64
	PartRows                        int64 // that one log entry may remove

	// Brokers makes it a whole cluster with Kafka clients. The fields below are for that.
	Brokers  bool
	Diskless int // brokers beside those of the nodes

	// Mix makes it a short seed, with Limits. The fields after those are for long seeds.
	Mix    *mix.Plan
	Limits Limits

	SmallInline bool // the limits of inline writes are so low that a light load meets them
	Heavy       bool // one producer writes about 1 MB/s
	// JudgesHealth says that the only fault is one of the bucket, so that it is known which brokers may leave service.
	JudgesHealth bool
	// Transactions replaces the clients of the fault runner's workload general by those of its workload transactions.
	Transactions bool
}

// weights say how often each kind comes.
var weights = []struct {
	kind   Kind
	weight int
}{
	{Kill, 8}, {KillAtLog, 8}, {KillAtState, 6}, {Power, 6}, {PowerAtLog, 6}, {PowerAtState, 8}, {Blackout, 2}, {Stop, 4},
	{Isolate, 6}, {Deaf, 4}, {Dumb, 4}, {Cut, 5}, {OneWay, 5}, {SlowNet, 4}, {BadNet, 4}, {Clock, 5}, {WrongBoot, 2},
	{SlowLog, 4}, {FullLog, 3}, {FullState, 3}, {Low, 3}, {BadLogSync, 3}, {BadStateSync, 3}, {BadRead, 2}, {LyingSync, 3},
	{Transfer, 6}, {Wipe, 4}, {RemoveAndJoin, 3},
}

// Length is how long faults come, in simulated time.
const Length = time.Minute

// maxFaults is how many come at most.
const maxFaults = 24

// Generate is the scenario of a seed for the control plane alone.
func Generate(seed uint64) *Scenario {
	r := rand.New(rand.NewPCG(seed, 1))
	s := &Scenario{
		Seed: seed, Nodes: 3, TrailingLogs: 16 << r.IntN(6), SnapshotThreshold: 32 << r.IntN(5), PartRows: 1 << r.IntN(6),
	}
	if r.IntN(3) == 0 {
		s.Nodes = 5
	}
	for range 4 + r.IntN(maxFaults-3) {
		s.Faults = append(s.Faults, s.fault(r))
	}
	s.addFalseCrashes()
	s.sortFaults()
	return s
}

func (s *Scenario) sortFaults() {
	slices.SortStableFunc(s.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

func (s *Scenario) fault(r *rand.Rand) Fault {
	f := Fault{Kind: pick(r), At: ms(r.Int64N(Length.Milliseconds())), For: ms(200 + r.Int64N(800)<<r.IntN(4)), Node: r.IntN(s.Nodes)}
	if r.IntN(2) == 0 {
		f.Node = Leader
	}
	f.To = (max(f.Node, 0) + 1 + r.IntN(s.Nodes-1)) % s.Nodes
	switch f.Kind {
	case KillAtLog, PowerAtLog:
		f.Arg = 1 + r.Int64N(80)
	case KillAtState, PowerAtState:
		f.Arg = 1 + r.Int64N(400)
	case SlowNet:
		f.Arg = 20 << r.IntN(6)
	case SlowLog:
		f.Arg = 50 << r.IntN(8)
	case Clock:
		f.Arg = r.Int64N(12_000) - 6_000
		if r.IntN(2) == 0 {
			f.Arg *= 600
		}
	case WrongBoot: // for days, and set right before it is believed
		f.For = ms(1000 + r.Int64N(3000))
		f.Arg = (1 + r.Int64N(10)) * day.Milliseconds()
		if r.IntN(3) == 0 {
			f.Arg = -f.Arg
		}
	}
	return f
}

const day = 24 * time.Hour

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func pick(r *rand.Rand) Kind {
	sum := 0
	for _, w := range weights {
		sum += w.weight
	}
	at := r.IntN(sum)
	for _, w := range weights {
		if at -= w.weight; at < 0 {
			return w.kind
		}
	}
	panic("the weights do not add up")
}

// Describe says what the seed has decided beside its faults.
func (s *Scenario) Describe() string {
	text := fmt.Sprintf("%d nodes, %d stateless brokers, %d rows in an entry", s.Nodes, s.Diskless, s.PartRows)
	if s.Mix != nil {
		text += fmt.Sprintf("\nlimits %+v\n%s", s.Limits, s.Mix)
	}
	return text
}

// Only is the scenario with these of its faults, by their place.
func (s *Scenario) Only(keep []int) *Scenario {
	fewer := *s
	fewer.Faults = nil
	for _, i := range keep {
		fewer.Faults = append(fewer.Faults, s.Faults[i])
	}
	return &fewer
}

// apply sets what the scenario says of a node.
func (s *Scenario) apply(c *raftnode.Config) {
	c.TrailingLogs, c.SnapshotThreshold, c.SnapshotInterval = s.TrailingLogs, s.SnapshotThreshold, 2*time.Second
	t := &c.Settings
	// A delete of records that is split is not one effect, as the checker takes it for.
	t.DeleteRecordsRows = 100_000
	for _, rows := range []*int64{&t.PurgeRows, &t.PruneRows, &t.RetentionRows, &t.ExpireRows, &t.ItemRows} {
		*rows = s.PartRows
	}
}
