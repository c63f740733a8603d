package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/test/framework/command"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Run runs the workloads that args select from a table, whose first is the default. They run one after the other, each on
// a testbed of its own, since they need different settings of the nodes. A failure does not keep the next one from running.
func Run(ctx context.Context, table []Workload, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	o, plans, root := parse(table, args)
	o.Length /= time.Duration(len(plans))
	covered := newMatrix(plans)
	if o.List {
		return covered.print(out, false)
	}
	defer func() { err = errors.Join(err, covered.print(out, true)) }()
	for i, p := range plans {
		must.Do(ctx.Err())
		dir := root
		if len(plans) > 1 {
			dir = filepath.Join(root, p.Name)
			must.Do(os.Mkdir(dir, 0o700))
		}
		testbed := newTestbed(p, o, dir, out)
		failure := testbed.run(ctx)
		covered[i].met = testbed.met
		covered[i].finished = failure == nil
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("workload %s, seed %d: %w", p.Name, o.Seed, failure))
			fmt.Fprintf(out, "workload %s has failed\n", p.Name)
		}
	}
	return err
}

// parse creates the run's directory once the rest of the command line is known to be valid.
func parse(table []Workload, args []string) (o Options, plans []plan, dir string) {
	flags := flag.NewFlagSet("jepsen", flag.ContinueOnError)
	workloads := flags.String("workloads", table[0].Name, "all, or some of "+strings.Join(workloadNames(table), ", "))
	faults := flags.String("faults", "", faultsUsage(table))
	o.define(flags)
	flags.VisitAll(func(f *flag.Flag) {
		if only := readers(table, f.Name); len(only) > 0 {
			f.Usage += " (" + strings.Join(only, ", ") + ")"
		}
	})
	must.Do(flags.Parse(args))
	o.validate()
	chosen := selectWorkloads(table, *workloads)
	rejectUnread(flags, table, chosen)
	plans = selectFaults(chosen, *faults, o.Store)
	if o.List {
		return o, plans, ""
	}
	return o, plans, must.Get(command.NewDir(flags))
}

func faultsUsage(table []Workload) string {
	var usage strings.Builder
	usage.WriteString("all, quick, or a list; by default a workload's own faults and some shared ones\nshared: " +
		strings.Join(nemesis.Names(), ", "))
	for _, w := range table {
		if len(w.Faults) > 0 {
			usage.WriteString("\n" + w.Name + ": " + strings.Join(names(w.Faults), ", "))
		}
	}
	return usage.String()
}
