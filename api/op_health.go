package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/health/problem"
)

// Severity indicates how serious a finding is.
type Severity string

// The severities, from the least to the most serious.
const (
	Healthy  Severity = "healthy"  // informational; nothing is wrong
	Degraded Severity = "degraded" // the cluster works, but needs attention
	Down     Severity = "down"     // writes fail, at least through this node
)

// Finding is something that an operator should know, with its remedy.
type Finding struct {
	Severity Severity `json:"severity" doc:"healthy (informational), degraded or down."`
	NodeID   string   `json:"node_id" doc:"Empty if the finding is about the whole cluster."`
	Title    string   `json:"title" doc:"A short summary."`
	Cause    string   `json:"cause"`
	Cure     string   `json:"cure" doc:"The remedy. Commands and config keys are enclosed in backticks."`
	Code     string   `json:"code,omitzero" doc:"Stable code of the problem, which the troubleshooting guide lists."`
}

// newFinding returns the finding for a known code. The code's row in package problem describes the subject, if it has one.
func newFinding(code problem.Code, subject, cause string) Finding {
	d := code.Describe(subject)
	return Finding{Severity: Severity(d.Severity), Title: d.Title, Cause: cause, Cure: d.Remedy, Code: string(code)}
}

// mergeBehindAfter is many times what a takeover from a stuck broker takes.
const mergeBehindAfter = 5 * time.Minute

// Findings returns what the status means for an operator, the worst first. `cpnode cluster status` and the web UI both show these. A
// status that is not Complete is taken to mean that no leader has responded.
func (s *ClusterStatusResponse) Findings() []Finding {
	if !s.Complete {
		return []Finding{s.noLeaderFinding()}
	}
	found := append([]Finding{}, append(s.storeFindings(), s.Archive.findings()...)...)
	found = append(found, s.Objects.findings()...)
	found = append(found, s.Scrub.findings()...)
	for _, stranded := range s.StrandedObjects {
		found = append(found, stranded.finding())
	}
	found = s.addBrokerProblems(found)
	for _, m := range s.Members {
		if !m.Reachable || m.Problem != "" {
			found = append(found, m.finding())
		}
	}
	for _, b := range s.TimedOutBrokers {
		found = append(found, b.finding())
	}
	if len(s.OlderBrokers) > 0 {
		found = append(found, s.olderBrokersFinding())
	}
	if lag := time.Duration(s.MergeLagMs) * time.Millisecond; lag >= mergeBehindAfter {
		found = append(found, newFinding(problem.MergeLagging, "", fmt.Sprintf(
			"small batches have waited %s to be merged, so the state grows and reads of old data are slow", lag.Round(time.Second))))
	}
	if s.DeletionWaitsFor != "" {
		wait := max(time.Second, (time.Duration(s.DeletionWaitsMs) * time.Millisecond).Round(time.Second))
		found = append(found, newFinding(problem.RetentionPaused, wait.String(), s.DeletionWaitsFor))
	}
	rank := map[Severity]int{Down: 0, Degraded: 1, Healthy: 2}
	slices.SortStableFunc(found, func(a, b Finding) int { return rank[a.Severity] - rank[b.Severity] })
	return found
}

// storeFindings returns one finding for the cluster if the object store fails on every reachable node, and otherwise one for each node
// on which it fails.
func (s *ClusterStatusResponse) storeFindings() (found []Finding) {
	reachable := 0
	for _, m := range s.Members {
		if m.Reachable {
			reachable++
		}
		if m.Reachable && m.StoreProblem != "" {
			f := newFinding(problem.Store, "node "+m.NodeID, m.StoreProblem)
			if m.ProblemCode == string(problem.WrongStore) {
				f = newFinding(problem.WrongStore, m.NodeID, m.StoreProblem)
			}
			f.NodeID = m.NodeID
			found = append(found, f)
		}
	}
	if len(found) > 0 && len(found) == reachable {
		bucket := strings.TrimSpace("the bucket " + strings.TrimSuffix(s.StoreURL, "/"))
		return []Finding{newFinding(problem.StoreOutage, bucket, found[0].Cause)}
	}
	return found
}

// addBrokerProblems adds the problems that brokers have reported. It keeps only one finding for a node whose object store fails: the
// broker's if that is out of service, and otherwise the node's. An outage of the bucket explains the store problems of all brokers
// in service.
func (s *ClusterStatusResponse) addBrokerProblems(found []Finding) []Finding {
	isOutage := slices.ContainsFunc(found, func(f Finding) bool { return f.Code == string(problem.StoreOutage) })
	storeCauses := []string{CauseObjectStore, CauseObjectStoreThrottled, CauseObjectStoreSlow, CauseObjectStoreSilent}
	for _, p := range s.BrokerProblems {
		if isOutage && !p.Withdrawn && slices.Contains(storeCauses, p.Cause) {
			continue
		}
		if p.Cause == CauseUnreadable && len(s.Objects.Lost) > 0 { // the list of objects has the details
			continue
		}
		hasProblem := func(m MemberStatus) bool { return m.NodeID == p.Name && m.Reachable && m.StoreProblem != "" }
		failsRequests := p.Cause == CauseObjectStore || p.Cause == CauseObjectStoreThrottled
		known := p.IsNode && failsRequests && slices.ContainsFunc(s.Members, hasProblem)
		if known && !p.Withdrawn {
			continue
		}
		if known {
			found = slices.DeleteFunc(found, func(f Finding) bool { return f.NodeID == p.Name })
		}
		found = append(found, p.finding())
	}
	return found
}

func (b *TimedOutBroker) finding() Finding {
	ago := (time.Duration(b.AgoMs) * time.Millisecond).Round(time.Second)
	return newFinding(problem.BrokerTimedOut, b.Name,
		fmt.Sprintf("broker %d has crashed or stopped sending heartbeats, and was taken out of service %s ago", b.BrokerID, ago))
}

// code returns the known code that describes the problem of a member best.
func (m *MemberStatus) code() problem.Code {
	code := problem.Code(m.ProblemCode)
	switch {
	case code == problem.RaftPortUnreachable:
		return code
	case !m.Reachable: // what the member last reported is out of date
		return problem.NodeUnreachable
	case code == problem.NodeUnreachable, !code.IsKnown(): // one failed poll does not make a member unreachable
		return problem.NodeOther
	}
	return code
}

// finding describes a member that is unreachable or has a problem.
func (m *MemberStatus) finding() Finding {
	code := m.code()
	f := newFinding(code, m.NodeID, m.Problem)
	f.NodeID = m.NodeID
	if code == problem.NodeUnreachable {
		// A connection error alone, such as a timeout, would not explain what is wrong.
		f.Cause = "it has not responded to the leader"
		if m.Problem != "" {
			f.Cause += ": " + m.Problem
		}
	}
	return f
}

// noLeaderFinding returns the most specific finding that a node can give when no leader has responded.
func (s *ClusterStatusResponse) noLeaderFinding() Finding {
	cause := "the leader is unreachable"
	for _, m := range s.Members {
		if code := m.code(); m.Reachable && code != problem.NodeOther && code != problem.NoLeader {
			own := m.finding()
			own.Severity = Down
			return own
		}
		cause = cmp.Or(m.Problem, cause)
	}
	return newFinding(problem.NoLeader, "", cause)
}
