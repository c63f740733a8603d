// Command seeded shows that the harness finds what it is there for: it builds cpnode, or
// the simulator, with one bug after the other, and runs jepsen, its tour or the
// simulation, which must name what is wrong.
//
//	go run ./jepsen/seeded [-only NAME] [-exact]
//
// With -exact simulations run as `go run ./jepsen/sim/run --exact` does: a seed that finds
// a bug finds it again.
package main

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
	simexact "github.com/cpnode/cpnode/jepsen/sim/exact"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

var exact = flag.Bool("exact", false, "simulate exactly: a seed that finds a bug finds it again")

func main() { mutation.Main(bugs, 1) }

// tool is a program that must find a bug, and what it says then. Findings of which either can come first are separated by "|".
type tool struct {
	pkg  string
	args []string
	says string
}

// operationsPerFault is a busy load: about a hundred operations a second.
const operationsPerFault = 250

// everyone finds a bug in processes under so many faults, with all of its clients. Kinds of faults
// are named where kills and pauses do not find it.
func everyone(count int, says string, kinds ...string) tool {
	args := []string{"--count", fmt.Sprint(count), "--ops", fmt.Sprint(count * operationsPerFault)}
	if len(kinds) > 0 {
		args = append(args, "--faults", strings.Join(kinds, ","))
	}
	return tool{"./jepsen", args, says}
}

// owners is everyone without Kafka's clients, for bugs that would stall those and end the run before its last checks.
func owners(count int, says string) tool {
	t := everyone(count, says)
	t.args = append(t.args, "--kafka=false")
	return t
}

// kafka is everyone without clients that have objects, and without brokers, damage and the careless client.
func kafka(count int, says string, kinds ...string) tool {
	t := everyone(count, says, kinds...)
	t.args = append(t.args, "--objects=false", "--brokers=false", "--damage=false", "--careless=false")
	return t
}

// calm finds a bug that needs so many seconds of Kafka's clients, and no fault worse than a change of leader.
func calm(seconds int, says string, args ...string) tool {
	t := kafka(0, says, "transfer")
	t.args = slices.Concat(t.args, []string{"--for", fmt.Sprint(seconds, "s")}, args)
	return t
}

// faults has but clients who share partitions.
func faults(count int, says string, kinds ...string) tool {
	t := kafka(count, says, kinds...)
	t.args = append(t.args, "--kafka=false")
	return t
}

// tour finds a bug in how members change.
func tour(says string) tool { return tool{"./jepsen/tour", []string{"--hold", "200ms"}, says} }

// small finds a bug in the way of small writes.
func small(says string) tool { return workload("small", "gatherings", says) }

// scaling finds a bug in how clients move between brokers.
func scaling(says string) tool { return workload("scaling-quick", "kill", says) }

// recovery finds a bug in the archive with one fault of that workload.
func recovery(fault, says string) tool { return workload("recovery", fault, says) }

// workload finds a bug with one round of these faults.
func workload(name, faults, says string, args ...string) tool {
	return tool{"./jepsen", append([]string{"--workloads", name, "--faults", faults}, args...), says}
}

// transactions finds a bug with one fault of that workload.
func transactions(fault, says string) tool {
	return workload("transactions", fault, says, "--franz-go")
}

// compaction finds a bug with the scripts of that workload, or under its load.
func compaction(says string) tool { return workload("compaction", "calm", says) }

// groups finds a bug with one fault of that workload.
func groups(fault, says string) tool { return workload("groups", fault, says) }

// seeds finds a bug in so many simulations.
func seeds(count int, says string) tool {
	return tool{simulator, []string{"--seed", "1", "--seeds", fmt.Sprint(count), "--tries", "0"}, says}
}

const simulator = "./jepsen/sim/run"

func (t tool) String() string { return t.says }

// Catch implements mutation.Catcher. The simulator is built with the bug, the other tools run a
// cpnode that is.
func (t tool) Catch(ctx context.Context, dir, overlay string) (caught bool, said string, err error) {
	binary, args := filepath.Join(dir, "simulator"), slices.Clone(t.args)
	if t.pkg == simulator {
		if *exact {
			args = append(args, "--exact", "--overlay", overlay)
		}
		err = mutation.BuildProgram(ctx, binary, t.pkg, simexact.Tag, overlay)
	} else {
		wrong := filepath.Join(dir, "cpnode")
		if err := mutation.BuildProgram(ctx, wrong, "./cmd/cpnode", cluster.FaultsTag, overlay); err != nil {
			return false, "", err
		}
		args = append(args, "--cpnode", wrong, filepath.Join(dir, "run"))
		binary = filepath.Join(filepath.Dir(dir), filepath.Base(t.pkg))
		err = mutation.BuildOnce(ctx, binary, t.pkg, "build")
	}
	if err != nil {
		return false, "", err
	}
	out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
	failed, err := mutation.Failed(ctx, err)
	found := func(finding string) bool { return strings.Contains(string(out), finding) }
	return failed && slices.ContainsFunc(strings.Split(t.says, "|"), found), string(out), err
}
