package api

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Severity says how much a finding matters.
type Severity string

// From the least to the worst.
const (
	Healthy  Severity = "healthy"  // worth knowing, and nothing is wrong
	Degraded Severity = "degraded" // the cluster works, and somebody should look
	Down     Severity = "down"     // no write is taken, at least through this node
)

// Finding is something that an operator should know, with what to do about it.
type Finding struct {
	Severity Severity `json:"severity" doc:"healthy (a note), degraded or down."`
	NodeID   string   `json:"node_id" doc:"Empty when it is about the whole cluster."`
	Title    string   `json:"title" doc:"In a few words."`
	Cause    string   `json:"cause"`
	Cure     string   `json:"cure" doc:"Commands and keys stand between backticks."`
}

// mergeBehindAfter is many times what a takeover from a stuck broker takes.
const mergeBehindAfter = 5 * time.Minute

// Findings is what the status means for an operator, the worst first. `cpnode cluster status`
// and the page both show these. A status that is not complete counts as one that no leader gave.
func (s *ClusterStatusResponse) Findings() []Finding {
	if !s.Complete {
		return []Finding{s.withoutLeader()}
	}
	found := []Finding{}
	for _, m := range s.Members {
		if !m.Reachable || m.Problem != "" {
			found = append(found, m.finding())
		}
	}
	if lag := time.Duration(s.MergeLagMs) * time.Millisecond; lag >= mergeBehindAfter {
		found = append(found, Finding{Degraded, "", "merging is behind",
			fmt.Sprintf("small batches have waited %s to be merged, so the state grows and replays are slow", lag.Round(time.Second)),
			"Look for errors of the merger in the logs of the nodes. Without any, raise or remove `merge.max.bytes.per.second`, or add brokers."})
	}
	if s.DeletionWaitsFor != "" {
		wait := max(time.Second, (time.Duration(s.DeletionWaitsMs) * time.Millisecond).Round(time.Second))
		found = append(found, Finding{Healthy, "", fmt.Sprintf("what deletes by time waits for %s", wait), s.DeletionWaitsFor,
			"It goes on by itself. If the clocks are wrong, set them right before then."})
	}
	return found
}

// remedy is the title and the cure of the problems that contain a text.
type remedy struct{ problem, title, cure string }

// remedies go by the words of raftnode, since a leader of an earlier release sends nothing else.
var remedies = []remedy{
	{"does not keep up", "does not keep up", "Look at its disk and its network. Stop no other node before it has caught up."},
	{"lead: disk_hangs", "has a disk that hangs", "Look at its disk."},
	{"raft log hangs", "has a disk that hangs", "Look at its disk."},
	{"lead: disk_slow", "has a slow disk", "Look at its disk. If all disks are that slow, raise `leader.slow.disk.ms`."},
	{"lead: space", "is short of space", "Free or add space on its disk. If its state file is near `state.max.bytes`, raise that or delete topics."},
	{"wait for space", "has a full disk", "Free or add space on its disk; it then catches up by itself."},
	{"lead: state", "has no usable state", "It fetches the state from another node by itself. Look at its disk and its log."},
	{"not part of a cluster yet", "is not part of a cluster yet", "Start its peers. To add it to a cluster that runs, use `cpnode cluster join`."},
	{"was removed", "was removed from the cluster", "Stop it. It takes part again only with an empty directory."},
}

// remedied is the finding of a member whose problem has a known cure.
func (m *MemberStatus) remedied(severity Severity) (Finding, bool) {
	for _, r := range remedies {
		if m.Reachable && strings.Contains(m.Problem, r.problem) {
			return Finding{severity, m.NodeID, "node " + m.NodeID + " " + r.title, m.Problem, r.cure}, true
		}
	}
	return Finding{}, false
}

func (m *MemberStatus) finding() Finding {
	if f, ok := m.remedied(Degraded); ok {
		return f
	}
	if m.Reachable {
		return Finding{Degraded, m.NodeID, "node " + m.NodeID + " has a problem", m.Problem, "Read its log, and start it again if it has stopped."}
	}
	cause := cmp.Or(m.Problem, "the leader has had no answer from it")
	return Finding{Degraded, m.NodeID, "node " + m.NodeID + " does not answer", cause,
		"Start it, or mend the network to it. If it is gone for good, run `cpnode cluster remove " + m.NodeID + "` and add another."}
}

// withoutLeader is what one node can say that has no answer from a leader.
func (s *ClusterStatusResponse) withoutLeader() Finding {
	f := Finding{Down, "", "no leader", "the leader does not answer",
		"An election takes a few seconds. If this lasts, start the nodes that are down, or mend the network between them. " +
			"If a majority has lost its data, see `cpnode recover --help`."}
	for _, m := range s.Members {
		if own, ok := m.remedied(Down); ok {
			return own
		}
		f.Cause = cmp.Or(m.Problem, f.Cause)
	}
	return f
}
