package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Admission keeps a process that starts with the wrong object store from writing there. Each node uploads a marker object with a random
// token, and then reports the token to the other processes. A process that cannot find a reported token in the locally configured store
// provably uses a different store.

// markerPrefix is under the archive's prefix, where no release mistakes a marker for an orphaned object.
const markerPrefix = ops.ArchivePrefix + "nodes/"

const (
	// confirmations is how many consecutive surveys must agree on an uncertain result. One survey is not enough, because a node may restart
	// between reporting and the read of the node's marker, or may miss one request for a report.
	confirmations = 3
	confirmPause  = 250 * time.Millisecond
	memberPoll    = 10 * time.Millisecond
	// surveyTimeout bounds a survey that the Kafka listener waits for.
	surveyTimeout = 3 * time.Second
	// markerTimeout is how long a node waits for the markers of nodes that are slow or down, before starting to serve without uploads.
	markerTimeout = 10 * time.Second
)

type admissionState int

const (
	checking  admissionState = iota // the process is not ready, and its uploads wait
	unchecked                       // the comparison had no result: the process serves small writes and reads, but uploads nothing
	admitted
	rejected // the process has the wrong store, and is not ready
)

type admission struct {
	state  admissionState
	reason string // why the state is unchecked or rejected
	by     string // if rejected, the node whose store differs
}

// setAdmission stores the admission state. Admission cannot distinguish the cluster's bucket from a replica, which also has the markers and
// the claim, so a newly admitted process starts a sharing test. The caller holds m.mu.
func (m *Monitor) setAdmission(next admission) {
	if next.state == admitted && m.admission.state != admitted {
		m.path.testSharing()
	}
	m.admission = next
}

// survey is the result of one search for the other nodes' markers in a starting node's own store.
type survey struct {
	// nodes counts the members that have or may have a store, including this node. pending counts the members that have not reported a
	// marker yet.
	nodes, pending int
	// sharing lists the other nodes whose markers were found, and differing lists the nodes whose markers are missing.
	sharing, differing []raftnode.MemberStore
	silent             []string // the members that have not responded
	hasClaim           bool     // the store has the cluster's claim on the prefix
	// cannotCompare is set in a restored cluster that has not yet determined the owner of its prefix, and for a store that denies all
	// reads.
	cannotCompare bool
	failure       error // the error of a request to the store
}

// vouches reports whether a node reports its marker's token as confirmed, which shows that the node's store is the cluster's store. A node
// does so only if the node is itself admitted, its store agrees with its state, and the node is not isolated.
func vouches(node raftnode.MemberStore) bool { return node.Token != "" && !node.Mismatch }

// decide returns the node's next admission state, following the table in DESIGN.md. s.sharing lists the nodes whose markers were found in
// this node's store, s.differing the nodes whose markers are missing or have another token, and s.silent the nodes that did not respond.
// s.pending counts the nodes whose markers are still expected, and mayWait means that the wait for their markers has not timed out. The
// state unchecked allows no uploads. isCertain is false if further surveys must confirm the result.
func (s *survey) decide(current admission, mayWait bool) (next admission, isCertain bool) {
	if slices.ContainsFunc(s.sharing, vouches) {
		return admission{state: admitted}, true
	}
	if at := slices.IndexFunc(s.differing, vouches); at >= 0 {
		by := s.differing[at].ID
		return admission{rejected, describeDifference(by) + ", and restart this one", by}, false
	}
	// A rejection outlasts the restart of the node that caused it (current.by). Otherwise two nodes with the same wrong settings would
	// admit each other.
	isRejecter := func(node raftnode.MemberStore) bool { return node.ID == current.by }
	isRejecterDown := slices.Contains(s.silent, current.by) || slices.ContainsFunc(s.differing, isRejecter)
	if current.state == rejected && (isRejecterDown || s.failure != nil) {
		return current, true
	}

	// No admitted node is running, as when the whole cluster starts.
	isMajority := 2*(len(s.sharing)+1) > s.nodes
	switch {
	case s.hasClaim || isMajority || s.cannotCompare:
		// The result is uncertain while markers are pending, because a node that vouches for another store may still report.
		return admission{state: admitted}, s.pending == 0
	case current.state == admitted || current.state == rejected:
		return current, true
	case s.failure != nil:
		return admission{state: unchecked, reason: "its object store has not been compared with that of the other nodes: " +
			objectstore.Explain(s.failure)}, true
	case s.pending > 0 && mayWait:
		return current, true
	case len(s.differing) > 0:
		return admission{state: unchecked, reason: describeDifference(s.differing[0].ID) + ", and restart them"}, false
	}
	return admission{state: unchecked, reason: "too few other nodes have uploaded a marker to compare object stores"}, true
}

func describeDifference(other string) string {
	return fmt.Sprintf("this node's object store is not that of node %s: "+
		"give all nodes the same object.store.* settings, the prefix included", other)
}

// nodeAdmission determines whether a starting node's object store is the cluster's store.
type nodeAdmission struct {
	*Monitor
	node *raftnode.Node
}

// run repeats the survey until the node is admitted, and Confirm has recorded that the store agrees with the node's state. From then on,
// sharing tests monitor the store. An uncertain result takes effect only after several consecutive surveys agree.
func (a *nodeAdmission) run(ctx context.Context) {
	for !a.knowsMembers() && sleep.For(ctx, memberPoll) == nil {
	}
	began := time.Now()
	var current, previous admission
	repeats := 0
	for ctx.Err() == nil && !a.isFinal() {
		found := a.survey(ctx)
		next, isCertain := found.decide(current, time.Since(began) < markerTimeout)
		if next != previous {
			previous = next
			repeats = 0
		}
		repeats++
		pause := confirmPause
		if isCertain || repeats >= confirmations {
			current = next
			a.publish(current)
			pause = a.pauseIn(current.state)
		}
		sleep.For(ctx, pause)
	}
}

// knowsMembers reports whether the node knows the leader and the members. A node that has just joined may have received only heartbeats.
func (a *nodeAdmission) knowsMembers() bool {
	return a.node.LeaderID() != "" && len(a.node.Status().Peers) > 0
}

// isFinal reports whether the surveys can end: the node is admitted, and Confirm has recorded that the store agrees with the node's state.
func (a *nodeAdmission) isFinal() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.admission.state == admitted && a.confirmed
}

// pauseIn returns the pause before the next survey. The pause is short while admission is still in progress (checking), or has had no
// result (unchecked).
func (a *nodeAdmission) pauseIn(state admissionState) time.Duration {
	switch state {
	case checking:
		return confirmPause
	case unchecked: // uploads wait for the next survey
		return a.Interval / testSpacing
	}
	return a.Interval
}

// publish stores the node's admission state.
func (a *nodeAdmission) publish(current admission) {
	a.update(func() { a.setAdmission(current) })
}

// survey requests the other nodes' reports and looks for their markers in this node's store. Unless all markers are found, survey also
// looks for the cluster's claim. s.sharing lists the nodes whose markers were found, and s.pending counts the nodes that did not respond,
// or reported neither a marker nor a problem.
func (a *nodeAdmission) survey(ctx context.Context) *survey {
	timeout := surveyTimeout
	// After admission's first result, the Kafka listener no longer waits for the survey.
	if a.Compared() { // uploads may wait for this survey, so it must also succeed on a slow store
		timeout += storeprobe.RequestTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hadMarker := a.HasMarker()
	status := a.node.Status()
	s := &survey{nodes: 1}
	others := a.node.MemberStores(ctx)
	for _, member := range status.Peers {
		if member.ID == status.NodeID {
			continue
		}
		s.nodes++
		if !slices.ContainsFunc(others, func(o raftnode.MemberStore) bool { return o.ID == member.ID }) {
			s.silent = append(s.silent, member.ID)
			s.pending++
		}
	}
	for _, other := range others {
		a.lookForMarker(ctx, s, other)
	}
	lineage := a.node.Lineage()
	owner := status.ClusterID
	if ops.NotOwner(lineage) != nil && !lineage.Forked() { // the nodes of a read-only cluster upload no markers
		owner = lineage.Other
	}
	if len(s.sharing) < s.nodes-1 && s.failure == nil {
		s.hasClaim, s.failure = a.hasClaim(ctx, owner)
	}
	// No comparison is possible in a restored cluster that does not yet know who owns the prefix, or if the store is write-only.
	s.cannotCompare = lineage.Archive == store.ArchiveRestored || IsWriteOnly(hadMarker, s.failure)
	return s
}

// lookForMarker reads another node's marker from this node's store. The other node is added to s.sharing if the marker has the token that
// the node reported, and to s.differing if the marker is missing or has another token.
func (a *nodeAdmission) lookForMarker(ctx context.Context, s *survey, other raftnode.MemberStore) {
	token := tokenOf(other.StoreReport)
	switch {
	case other.StartedMs == 0: // the node has no store that other nodes could share
		s.nodes--
	// The node has no marker yet, but reports no problem, so the marker is still expected.
	case token == "" && other.Problem == "":
		s.pending++
	case token != "":
		found, err := storeprobe.Read(ctx, a.Objects, markerPrefix+other.Instance)
		switch {
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			s.failure = err
		case found == token:
			s.sharing = append(s.sharing, other)
		default:
			s.differing = append(s.differing, other)
		}
	}
}

// tokenOf returns the token of a node's marker, whether or not the node vouches for its store, or "" if the node has no marker.
func tokenOf(r raftnode.StoreReport) string { return cmp.Or(r.Token, r.UnconfirmedToken) }

// IsWriteOnly reports whether a read was denied by a store that had accepted the node's marker. Waiting would not help in that case, so the
// node uses the store without a comparison, and reports the missing permission.
func IsWriteOnly(hadMarker bool, err error) bool {
	return hadMarker && objectstore.CauseOf(err) == objectstore.CauseDenied
}

// hasClaim reports whether the store has the given cluster's claim on the prefix.
func (m *Monitor) hasClaim(ctx context.Context, cluster string) (bool, error) {
	owners, err := archive.Owners(ctx, m.Objects)
	return slices.ContainsFunc(owners, func(o archive.Owner) bool { return o.ClusterID == cluster }), err
}
