package runner

import (
	"flag"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/must"
)

// plan is a workload with the faults of its rounds. A fault may occur several times.
type plan struct {
	Workload
	faults []Fault
	// impossible has the reason for each selected fault that it cannot meet.
	impossible map[string]string
	// covers says that the first round is completed even if --for has passed.
	covers bool
}

const noBucket = "the workload has no simulated bucket"

func workloadNames(table []Workload) (all []string) {
	for _, w := range table {
		all = append(all, w.Name)
	}
	return all
}

// selectWorkloads reads the value of --workloads.
func selectWorkloads(table []Workload, list string) (chosen []Workload) {
	if list == "all" {
		return table
	}
	known := workloadNames(table)
	for name := range strings.SplitSeq(list, ",") {
		must.Hold(slices.Contains(known, name), "no workload is called %q; there are %s", name, strings.Join(known, ", "))
		must.Hold(!slices.Contains(workloadNames(chosen), name), "workload %s is named twice", name)
		chosen = append(chosen, table[slices.Index(known, name)])
	}
	return chosen
}

// selectFaults reads the value of --faults. Each workload gets those of the named faults that it has.
func selectFaults(workloads []Workload, list, store string) (plans []plan) {
	var known []string
	for _, w := range workloads {
		known = append(known, names(w.allFaults())...)
	}
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	for _, w := range workloads {
		p := plan{Workload: w, impossible: map[string]string{}, covers: len(workloads) > 1}
		all := w.allFaults()
		wanted, explicit := w.expand(list)
		for _, name := range wanted {
			must.Hold(slices.Contains(known, name), "no fault is called %q; there are %s", name, strings.Join(known, ", "))
			i := slices.Index(names(all), name)
			switch {
			case i < 0: // it is another workload's
			case all[i].Needs&nemesis.Doors != 0 && !w.Bucket:
				p.impossible[name] = noBucket
			case all[i].NeedsS3 && store != objectstore.TypeS3 && slices.Contains(w.Flags, "store"):
				must.Hold(!explicit, "fault %s needs --store s3", name)
				p.impossible[name] = noBucket
			default:
				p.faults = append(p.faults, all[i])
			}
		}
		must.Hold(len(p.faults) > 0, "workload %s has none of the faults %s", w.Name, strings.Join(wanted, ", "))
		plans = append(plans, p)
	}
	return plans
}

// expand returns the names that a value of --faults stands for, and whether it spells them out.
func (w *Workload) expand(list string) (faults []string, explicit bool) {
	switch {
	case list == "all":
		return names(w.allFaults()), false
	case list == "quick" && len(w.Quick) > 0:
		return w.Quick, false
	case list == "quick" || list == "":
		return append(names(w.Faults), w.Shared...), false
	}
	return strings.Split(list, ","), true
}

// readers returns the workloads that name a flag.
func readers(workloads []Workload, flagName string) []string {
	return workloadNames(slices.DeleteFunc(slices.Clone(workloads), func(w Workload) bool { return !slices.Contains(w.Flags, flagName) }))
}

// rejectUnread fails on a flag that would have no effect.
func rejectUnread(flags *flag.FlagSet, table, chosen []Workload) {
	flags.Visit(func(f *flag.Flag) {
		all := readers(table, f.Name)
		must.Hold(len(all) == 0 || len(readers(chosen, f.Name)) > 0, "--%s needs the workload %s", f.Name, strings.Join(all, " or "))
	})
}
