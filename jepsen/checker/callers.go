package checker

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/ops"
)

const (
	// callSlack is how late a busy machine may wake a caller whose deadline has passed.
	callSlack = 500 * time.Millisecond
	// noticedAfter is how long a part may stand still before calls must get past it.
	noticedAfter = 3 * time.Second
	// mayFail is the share of calls that may fail from then on; of few calls, one may.
	mayFail = 0.01
)

// called is what callers did.
type called struct {
	v       *Verdict
	records []*history.Record
	heldUp  []*history.Record // times when the machine ran nobody
}

func newCalled(v *Verdict, records []*history.Record) *called {
	c := &called{v: v, records: records}
	for _, r := range records {
		if r.Op == history.HeldUp {
			c.heldUp = append(c.heldUp, r)
		}
	}
	return c
}

// checkCallers checks that calls end in time whatever happens, and that a fault which leaves a
// majority whole is hardly noticed.
func checkCallers(v *Verdict, records []*history.Record, faults []nemesis.Fault) error {
	c := newCalled(v, records)
	c.checkInTime()
	for i := range faults {
		if f := &faults[i]; f.Whole {
			if err := c.checkWhole(f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *called) checkInTime() {
	for i, r := range c.records {
		if r.Group != history.GroupCallers || r.Op == history.HeldUp {
			continue
		}
		took, late := r.Return-r.Invoke, int64(callSlack)
		for _, h := range c.heldUp {
			late += max(0, min(r.Return, h.Return)-max(r.Invoke, h.Invoke))
		}
		if took > int64(history.CallFor)+late {
			c.v.fail(CheckInTime, []int{i + 1}, "%s ended after %s", r.Op, round(time.Duration(took)))
		}
	}
}

// checkWhole holds against one such fault how many calls failed, and which brokers were fenced.
func (c *called) checkWhole(f *nemesis.Fault) error {
	calls, failed := map[string]int{}, map[string][]int{} // by operation: one that fails hides behind none that is quick
	for i, r := range c.records {
		switch {
		case r.Group != history.GroupCallers || r.Op == history.HeldUp || r.Return < f.Begin || r.Invoke > f.Ready:
		case r.Op == history.BrokerFenced:
			err := decoded(r, func(_ *struct{}, b *ops.WatchedBroker) {
				if b.NodeID == "" || !slices.Contains(f.Away, b.NodeID) {
					c.v.fail(CheckSessions, []int{i + 1}, "broker %d %s, during %s", b.BrokerID, b.NodeID, f.Kind)
				}
			})
			if err != nil {
				return fmt.Errorf("line %d: %w", i+1, err)
			}
		case r.Invoke >= f.Begin+int64(noticedAfter) && !c.excused(r.Invoke, r.Return):
			name := nameOf(r)
			calls[name]++
			if r.Outcome != history.OK {
				failed[name] = append(failed[name], i+1)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		if lines := failed[name]; float64(len(lines)) > max(1, mayFail*float64(calls[name])) {
			c.v.fail(CheckServed, lines, "%d of %d calls of %s failed during %s", len(lines), calls[name], name, f.Kind)
		}
	}
	if len(calls) == 0 {
		c.v.unknown("the machine was too busy to say who is served during %s", f.Kind)
	}
	return nil
}

// excused says whether the machine was held up meanwhile or shortly before, which is a fault too.
func (c *called) excused(begin, end int64) bool {
	return slices.ContainsFunc(c.heldUp, func(h *history.Record) bool {
		return h.Invoke < end && begin < h.Return+int64(noticedAfter)
	})
}

// waits are the longest times that callers went without an answer that they wanted, by kind of fault
// and operation: over failed calls, from the begin of the first to the end of the one that succeeded.
// Those of a machine that was held up say nothing.
func waits(records []*history.Record, faults []nemesis.Fault) map[string]map[string]time.Duration {
	type line struct {
		client int
		op     string
	}
	all, since, c := map[string]map[string]time.Duration{}, map[line]int64{}, newCalled(nil, records)
	for _, r := range records {
		if r.Group != history.GroupCallers || r.Op == history.BrokerFenced || r.Op == history.HeldUp {
			continue
		}
		at := line{r.Client, nameOf(r)}
		if _, waiting := since[at]; !waiting {
			since[at] = r.Invoke
		}
		if r.Outcome != history.OK {
			continue
		}
		began := since[at]
		delete(since, at)
		i, _ := slices.BinarySearchFunc(faults, began, func(f nemesis.Fault, t int64) int { return int(f.Ready - t) })
		if i == len(faults) || faults[i].Begin > r.Return || c.excused(began, r.Return) {
			continue
		}
		kind := faults[i].Kind
		if all[kind] == nil {
			all[kind] = map[string]time.Duration{}
		}
		all[kind][at.op] = max(all[kind][at.op], time.Duration(r.Return-began))
	}
	return all
}

// printWaits writes a line for each kind of fault.
func (s *Summary) printWaits(out io.Writer) error {
	names := map[string]bool{}
	for _, waits := range s.Waits {
		for name := range waits {
			names[name] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	columns := slices.Sorted(maps.Keys(names))
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\nLONGEST WAIT OF A CALLER\t%s\n", strings.ToUpper(strings.Join(columns, "\t")))
	for _, kind := range slices.Sorted(maps.Keys(s.Waits)) {
		line := []string{kind}
		for _, name := range columns {
			line = append(line, round(s.Waits[kind][name]).String())
		}
		fmt.Fprintln(w, strings.Join(line, "\t"))
	}
	if err := w.Flush(); err != nil || s.HeldUp == 0 {
		return err
	}
	_, err := fmt.Fprintf(out, "the machine was held up for %s in all; calls then and shortly after do not count\n", round(s.HeldUp))
	return err
}
