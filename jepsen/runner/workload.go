// Package runner runs workloads on real processes under faults. It owns what they share: the command line, the
// [Testbed], and the loop that injects one fault after the other.
//
// The faults of package nemesis can meet every [Workload]. A workload may add faults of its own, which need its clients.
package runner

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/jepsen/nemesis"
)

// Workload is a set of clients, and the checks of what they saw.
type Workload struct {
	Name string
	// Run starts the testbed's cluster and the clients, calls InjectRound or InjectAll, and checks the outcome. It fails
	// through package must.
	Run func(context.Context, *Testbed)
	// Faults are its own.
	Faults []Fault
	// Shared names the faults of package nemesis that run beside its own when --faults is not given.
	Shared []string
	// Quick names the faults of --faults quick. Without any, that is the default selection.
	Quick []string
	// Count is the default of --count. Zero stands for each fault once.
	Count int
	// Flags names the flags that it reads and that other workloads may not.
	Flags []string
	// Bucket says that it calls OpenBucket, at least by default. Without one it cannot meet the faults of the bucket.
	Bucket bool
	// CutsLinks gives it proxies between the nodes even if no shared fault needs them.
	CutsLinks bool
	// Callers says that it has the clients by which package checker judges who is served while a quorum is healthy.
	Callers bool
}

// Target is the running clients of a workload.
type Target interface {
	// Meet calls Testbed.Inject with a shared fault, at a moment when that is hardest on the clients, and waits until they
	// have recovered.
	Meet(ctx context.Context, fault string)
}

// Fault is one step of a round.
type Fault struct {
	Name    string
	Last    bool // it ends its round
	NeedsS3 bool // it holds or fails requests, which --store directory cannot
	// Needs is what the runner must provide for it.
	Needs nemesis.Needs

	run func(Target, context.Context)
}

// Own makes a fault of the workload whose Target is a T.
func Own[T Target](name string, run func(T, context.Context)) Fault {
	return Fault{Name: name, run: func(target Target, ctx context.Context) { run(target.(T), ctx) }}
}

// AtEnd returns the fault with Last set.
func (f Fault) AtEnd() Fault {
	f.Last = true
	return f
}

// OnS3 returns the fault with NeedsS3 set.
func (f Fault) OnS3() Fault {
	f.NeedsS3 = true
	return f
}

// Needing returns the fault with Needs set.
func (f Fault) Needing(needs nemesis.Needs) Fault {
	f.Needs = needs
	return f
}

// allFaults are its own, and then the shared ones.
func (w *Workload) allFaults() []Fault {
	all := slices.Clone(w.Faults)
	for _, kind := range nemesis.Kinds {
		meet := func(target Target, ctx context.Context) { target.Meet(ctx, kind.Name) }
		all = append(all, Fault{Name: kind.Name, Needs: kind.Needs, NeedsS3: kind.Needs&nemesis.Doors != 0, run: meet})
	}
	return all
}

func names(faults []Fault) (all []string) {
	for _, f := range faults {
		all = append(all, f.Name)
	}
	return all
}
