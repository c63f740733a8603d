package kafka

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	medianFigure      = "median pause of all clients and kills"
	medianPauseTarget = 500 * time.Millisecond
	// bulkAllowance raises each target of a scenario with bulkRate.
	bulkAllowance = time.Second
)

// trialResult is what one fault did to each client. All trials of a scenario have the same clients, in the same order.
type trialResult struct {
	number  int
	victim  victimRole
	where   string // names the victim's log
	faultAt time.Time
	clients []clientResult
}

// breakdown has a line for each client. The time of the fault helps to find it in the logs.
func (t trialResult) breakdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "   trial %d: %s %s at %s\n", t.number, t.victim, t.where, t.faultAt.Format("15:04:05.000"))
	for _, c := range t.clients {
		line := fmt.Sprintf("      %-26s %6.2f s  %s %s", c.clientKind, c.pause.Seconds(), countsOf([]clientResult{c}), c.firstError)
		fmt.Fprintln(&b, strings.TrimRight(line, " "))
	}
	return b.String()
}

func (t trialResult) hasLoss() bool {
	return slices.ContainsFunc(t.clients, func(c clientResult) bool { return c.lost > 0 })
}

// countsOf lists the sums that are not zero.
func countsOf(results []clientResult) string {
	var lost, failed, duplicated, reordered, rebalances, stuck int
	for _, c := range results {
		lost += c.lost
		failed += c.failed
		duplicated += c.duplicated
		reordered += c.reordered
		rebalances += c.rebalances
		if c.stuck {
			stuck++
		}
	}
	var parts []string
	add := func(what string, count int) {
		if count > 0 {
			parts = append(parts, fmt.Sprint(what, ": ", count))
		}
	}
	add("lost", lost)
	add("failed", failed)
	add("duplicated", duplicated)
	add("reordered", reordered)
	add("rebalances", rebalances)
	add("not recovered", stuck)
	return strings.Join(parts, ", ")
}

// pauseTarget is the pause that a client may exceed in only one of ten kills.
func pauseTarget(kind clientKind, victim victimRole) time.Duration {
	switch {
	case kind.role == producerRole && victim == leaderVictim:
		return 2 * time.Second
	case kind.role == producerRole:
		return time.Second
	case kind.role == classicRole && kind.library == sarama: // sleeps for 2 s after a failed fetch
		return 4 * time.Second
	case kind.role == classicRole:
		return 2 * time.Second
	case kind.role == tableRole:
		return 5 * time.Second
	}
	return 3 * time.Second
}

// failoverResults are the trials of one or more scenarios.
type failoverResults []trialResult

// pauseQuantile returns the least pause that so many percent of the results did not exceed.
func pauseQuantile(results []clientResult, percent int) time.Duration {
	var pauses []time.Duration
	for _, c := range results {
		pauses = append(pauses, c.pause)
	}
	slices.Sort(pauses)
	return pauses[(len(pauses)*percent+99)/100-1]
}

// matching returns the results of the matching clients in all trials.
func (results failoverResults) matching(matches func(clientKind) bool) (all []clientResult) {
	for _, t := range results {
		for _, c := range t.clients {
			if matches(c.clientKind) {
				all = append(all, c)
			}
		}
	}
	return all
}

// medianPause counts each client once for each trial. A table is no client.
func (results failoverResults) medianPause() time.Duration {
	return pauseQuantile(results.matching(func(k clientKind) bool { return k.role != tableRole }), 50)
}

// targetOf evaluates the client with this index. Each trial is compared with the target for its own victim.
func (results failoverResults) targetOf(client int, allowance time.Duration) target {
	var limits []string
	var missed int
	for _, t := range results {
		c := t.clients[client]
		limit := pauseTarget(c.clientKind, t.victim) + allowance
		if text := number(limit.Seconds()) + " s"; !slices.Contains(limits, text) {
			limits = append(limits, text)
		}
		if c.pause > limit {
			missed++
		}
	}
	return target{"≤ " + strings.Join(limits, ", for the leader ") + " in 9 of 10", 10*missed > len(results)}
}

func (results failoverResults) report(r *run, s failoverScenario) {
	hasTargets := s.fault == faultKill && !s.onKafka()
	var allowance time.Duration
	if s.bulk {
		allowance = bulkAllowance
	}
	r.note("trials", float64(len(results)), "")
	for i, first := range results[0].clients {
		own := results.matching(func(k clientKind) bool { return k == first.clientKind })
		measured := fmt.Sprintf("%.2f; %.2f; %.2f s",
			pauseQuantile(own, 50).Seconds(), pauseQuantile(own, 90).Seconds(), pauseQuantile(own, 100).Seconds())
		if counts := countsOf(own); counts != "" {
			measured += " (" + counts + ")"
		}
		var t target
		if hasTargets {
			t = results.targetOf(i, allowance)
		}
		r.report(first.String()+": pause p50; p90; longest", measured, t)
	}
	var failed, repeated, rebalances float64
	for _, c := range results.matching(func(clientKind) bool { return true }) {
		rebalances += float64(c.rebalances)
		if c.role == producerRole {
			failed += float64(c.failed)
			repeated += float64(c.duplicated + c.reordered)
		}
	}
	atMostIf := func(hasTarget bool, figure string, value, limit float64, unit string) {
		if hasTarget {
			r.atMost(figure, value, limit, unit)
		} else {
			r.note(figure, value, unit)
		}
	}
	atMostIf(hasTargets, medianFigure, results.medianPause().Seconds(), (medianPauseTarget + allowance).Seconds(), " s")
	atMostIf(hasTargets || s.tuned, "failed records of producers", failed, 0, "")
	atMostIf(s.fault == faultSlowBucket, "duplicated or reordered records of producers", repeated, 0, "")
	atMostIf(hasTargets, "rebalances", rebalances, 0, "")
}
