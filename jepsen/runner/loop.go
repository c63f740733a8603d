package runner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Faults are the names of the faults of one round.
func (t *Testbed) Faults() []string { return names(t.plan.faults) }

// Count is how many faults a run without --for has.
func (t *Testbed) Count() int {
	if t.Options.Count >= 0 {
		return t.Options.Count
	}
	return cmp.Or(t.plan.Count, len(t.plan.faults))
}

// hasNextFault reports whether another fault is to begin. A run that has a length has at least one.
func (t *Testbed) hasNextFault() bool {
	if t.Options.Length > 0 && t.plan.covers && t.done < len(t.plan.faults) {
		return true
	}
	if t.Options.Length > 0 {
		return t.done == 0 || time.Duration(t.Now()) < t.Options.Length
	}
	return t.done < t.Count()
}

// InjectRound has the target meet each fault once, in random order. When the run is over, the round is cut short after at
// least one fault, and goes on with those that are to end it.
func (t *Testbed) InjectRound(ctx context.Context, target Target) {
	var order, last []Fault
	for _, i := range t.Random.Perm(len(t.plan.faults)) {
		if f := t.plan.faults[i]; f.Last {
			last = append(last, f)
		} else {
			order = append(order, f)
		}
	}
	for i, f := range slices.Concat(order, last) {
		if i > 0 && !f.Last && !t.hasNextFault() {
			continue
		}
		t.Say("%s", f.Name)
		must.In(f.Name, func() { f.run(target, ctx) })
		t.met[f.Name]++
		t.done++
	}
}

// InjectAll repeats InjectRound until the run is over.
func (t *Testbed) InjectAll(ctx context.Context, target Target) {
	for t.hasNextFault() {
		t.InjectRound(ctx, target)
	}
}

// Inject injects a shared fault, and returns when all nodes are ready again.
func (t *Testbed) Inject(ctx context.Context, name string) nemesis.Fault {
	f, err := t.nemesis.Inject(ctx, name)
	f.Whole = f.Whole && t.plan.Callers
	t.recordFault(f, err)
	return f
}

// Sicken has processes be sick until meanwhile returns. It returns when all nodes are ready again.
func (t *Testbed) Sicken(ctx context.Context, s nemesis.Sickness, victims []*localcluster.Node, meanwhile func()) {
	t.recordFault(t.nemesis.Sicken(ctx, s, victims, meanwhile))
}

// RestedFollower returns a follower that Sicken need not wait for, if there is one.
func (t *Testbed) RestedFollower(ctx context.Context) *localcluster.Node {
	return t.nemesis.RestedFollower(must.Get(t.Cluster.Leader(ctx)))
}

func (t *Testbed) recordFault(f nemesis.Fault, err error) {
	if f.Kind != "" { // also one from which the cluster does not come back
		t.Say("  %s %v %s", f.Kind, f.Nodes, f.Note)
		err = errors.Join(err, nemesis.Append(t.Path(checker.FaultsFile), f))
	}
	must.Do(err)
}
