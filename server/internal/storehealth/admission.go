package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Admission keeps a process that starts with the wrong store from writing to it. Each node puts a marker with a random token, and then
// reports the token to the others. A process that cannot find a reported token in its own store provably uses another one.

// markerPrefix lies below the archive's prefix, where no release takes a marker for an orphan.
const markerPrefix = ops.ArchivePrefix + "nodes/"

const (
	// confirmations is how many surveys in a row must give a result that one alone leaves in doubt. A node may restart between its report
	// and the read of its marker, or miss one request for its report.
	confirmations = 3
	confirmPause  = 250 * time.Millisecond
	memberPoll    = 10 * time.Millisecond
	// surveyTimeout bounds a survey that the Kafka listener waits for.
	surveyTimeout = 3 * time.Second
	// markerPatience is how long a node waits for the markers of nodes that are slow or down, before it serves without uploads.
	markerPatience = 10 * time.Second
)

type admissionState int

const (
	checking  admissionState = iota // the process is not ready, and its uploads wait
	unchecked                       // it could not tell: it serves small writes and reads, and uploads nothing
	admitted
	rejected // it is not ready
)

type admission struct {
	state  admissionState
	reason string // why it is unchecked or rejected
	by     string // the node whose store differs, if it is rejected
}

// setAdmission needs mu. A replica has the markers and the claim too, so a process that is admitted goes on to test the sharing.
func (m *Monitor) setAdmission(next admission) {
	if next.state == admitted && m.admission.state != admitted {
		m.path.testSharing()
	}
	m.admission = next
}

// survey is what a starting node finds of the other nodes in its own store.
type survey struct {
	// nodes counts the members that have a store, or may have one, including this node. The markers of some are still pending.
	nodes, pending int
	// sharing are the others whose markers it has found, and differing those whose markers it has not.
	sharing, differing []raftnode.MemberStore
	silent             []string // the members that have not responded
	hasClaim           bool
	// cannotCompare is set in a restored cluster that has yet to find the owner of its prefix, and for a store that denies all reads.
	cannotCompare bool
	failure       error // of a request to the store
}

// vouches reports whether a node is itself admitted, so that its store is the cluster's.
func vouches(node raftnode.MemberStore) bool { return node.Token != "" && !node.Mismatch }

// decide returns the node's next admission. isCertain is false if further surveys must confirm it.
func (s *survey) decide(current admission, isPatient bool) (next admission, isCertain bool) {
	if slices.ContainsFunc(s.sharing, vouches) {
		return admission{state: admitted}, true
	}
	if at := slices.IndexFunc(s.differing, vouches); at >= 0 {
		by := s.differing[at].ID
		return admission{rejected, describeDifference(by) + ", and restart this one", by}, false
	}
	// A rejection outlasts the restart of the node that caused it. Otherwise two nodes with the same wrong settings would admit each other.
	isRejecter := func(node raftnode.MemberStore) bool { return node.ID == current.by }
	isRejecterAway := slices.Contains(s.silent, current.by) || slices.ContainsFunc(s.differing, isRejecter)
	if current.state == rejected && (isRejecterAway || s.failure != nil) {
		return current, true
	}

	// No admitted node is running, as when the whole cluster starts.
	isMajority := 2*(len(s.sharing)+1) > s.nodes
	switch {
	case s.hasClaim || isMajority || s.cannotCompare:
		return admission{state: admitted}, s.pending == 0
	case current.state == admitted || current.state == rejected:
		return current, true
	case s.failure != nil:
		return admission{state: unchecked, reason: "its object store has not been compared with that of the other nodes: " +
			objectstore.Explain(s.failure)}, true
	case s.pending > 0 && isPatient:
		return current, true
	case len(s.differing) > 0:
		return admission{state: unchecked, reason: describeDifference(s.differing[0].ID) + ", and restart them"}, false
	}
	return admission{state: unchecked, reason: "too few other nodes have put a marker with which its object store could be compared"}, true
}

func describeDifference(other string) string {
	return fmt.Sprintf("this node's object store is not that of node %s: "+
		"give all nodes the same object.store.* settings, the prefix included", other)
}

// nodeAdmission finds out whether a starting node's store is the cluster's.
type nodeAdmission struct {
	*Monitor
	node *raftnode.Node
}

// run ends once the node is admitted, and its store also agrees with its state. From then on, sharing watches the store.
func (a *nodeAdmission) run(ctx context.Context) {
	for !a.knowsMembers() && sleep.For(ctx, memberPoll) == nil {
	}
	began := time.Now()
	var current, previous admission
	repeats := 0
	for ctx.Err() == nil && !a.isFinal() {
		found := a.survey(ctx)
		next, isCertain := found.decide(current, time.Since(began) < markerPatience)
		if next != previous {
			previous = next
			repeats = 0
		}
		repeats++
		pause := confirmPause
		if isCertain || repeats >= confirmations {
			current = next
			a.publish(current, found)
			pause = a.pauseIn(current.state)
		}
		sleep.For(ctx, pause)
	}
}

// knowsMembers is false for a node that has joined, and has only had the leader's heartbeats so far.
func (a *nodeAdmission) knowsMembers() bool {
	return a.node.LeaderID() != "" && len(a.node.Status().Peers) > 0
}

func (a *nodeAdmission) isFinal() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.admission.state == admitted && a.confirmed
}

func (a *nodeAdmission) pauseIn(state admissionState) time.Duration {
	switch state {
	case checking:
		return confirmPause
	case unchecked: // uploads wait for the next survey
		return a.Interval / testSpacing
	}
	return a.Interval
}

func (a *nodeAdmission) publish(current admission, found *survey) {
	a.update(func() {
		a.setAdmission(current)
		// Nodes of release 0.6.0 and older rank their own store by these.
		a.report.Agreeing = len(found.sharing)
		a.report.HasClaim = found.hasClaim
	})
}

func (a *nodeAdmission) survey(ctx context.Context) *survey {
	timeout := surveyTimeout
	if a.Compared() { // uploads may wait for this survey, so it must also pass on a slow store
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
	if ops.NotOwner(lineage) != nil { // the nodes of a read-only cluster put no markers
		owner = lineage.Other
	}
	if len(s.sharing) < s.nodes-1 && s.failure == nil {
		s.hasClaim, s.failure = a.hasClaim(ctx, owner)
	}
	s.cannotCompare = lineage.Archive == store.ArchiveRestored || IsWriteOnly(hadMarker, s.failure)
	return s
}

func (a *nodeAdmission) lookForMarker(ctx context.Context, s *survey, other raftnode.MemberStore) {
	token := tokenOf(other.StoreReport)
	switch {
	case other.StartedMs == 0: // it has no store that others could share
		s.nodes--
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

func tokenOf(r raftnode.StoreReport) string { return cmp.Or(r.Token, r.UnconfirmedToken) }

// IsWriteOnly reports whether a read was denied by a store that had accepted the node's marker before. Waiting would not help then,
// so the node uses the store unchecked, and reports the missing permission.
func IsWriteOnly(hadMarker bool, err error) bool {
	return hadMarker && objectstore.CauseOf(err) == objectstore.CauseDenied
}

// hasClaim looks in the store for a cluster's claim on its prefix.
func (m *Monitor) hasClaim(ctx context.Context, cluster string) (bool, error) {
	owners, err := archive.Owners(ctx, m.Objects)
	return slices.ContainsFunc(owners, func(o archive.Owner) bool { return o.ClusterID == cluster }), err
}
