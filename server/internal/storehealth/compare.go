package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// markerPrefix lies below the archive's prefix, where no release takes a marker for an orphan.
const markerPrefix = ops.ArchivePrefix + "nodes/"

// Each node puts a marker with a random token, and then reports the token to the others. A node that cannot find a
// reported token in its own store provably uses another one. Of two such nodes, the one that ranks lower is wrong.

const (
	// confirmations is how many rounds in a row must find a difference. A node may restart between its report and the
	// read of its marker, and the ranks take a round to spread.
	confirmations = 3
	confirmPause  = 250 * time.Millisecond
	memberPoll    = 10 * time.Millisecond
	// compareTimeout bounds a round, which the Kafka listener waits for.
	compareTimeout = 3 * time.Second
	// evidenceTimeout bounds how long a starting node waits for the markers of nodes that are slow or down.
	evidenceTimeout = 10 * time.Second
)

// comparison compares a node's store with those of the other nodes.
type comparison struct {
	*Monitor
	node *raftnode.Node
	// conclusive says that the last round had all the evidence that waiting can bring.
	conclusive bool
	// failure is that of a request without which the last round could not decide, or nil.
	failure error
	// outrankedBy is the node because of which this one counts as wrong, or empty.
	outrankedBy string
}

func (c *comparison) run(ctx context.Context) {
	done := sync.OnceFunc(func() { close(c.compared) })
	for c.node.LeaderID() == "" && sleep.For(ctx, memberPoll) == nil { // until then the members are not known
	}
	began := time.Now()
	differing := 0
	for ctx.Err() == nil {
		hadMarker := c.HasMarker()
		differs, outrankedBy := c.round(ctx)
		differing++
		if !differs {
			differing = 0
		}
		if differs && differing < confirmations || !differs && !c.Compared() && !c.conclusive && time.Since(began) < evidenceTimeout {
			sleep.For(ctx, confirmPause)
			continue
		}
		if c.failure != nil && !differs && c.node.StoreReport().Mismatch { // a wrong store that fails is still the wrong one
			sleep.For(ctx, c.interval)
			continue
		}
		// A node that starts during an outage serves small writes. But it uploads nothing until it has read the markers, because
		// the store that then responds may be the wrong one.
		isBlind := !c.matches && c.failure != nil && !differs && !IsWriteOnly(hadMarker, c.failure)
		c.outrankedBy = outrankedBy
		c.update(func() {
			c.unread = nil
			if isBlind {
				c.unread = c.failure
			}
			c.matches = !isBlind && outrankedBy == ""
			if c.report.Mismatch = outrankedBy != ""; c.report.Mismatch {
				c.report.Problem = fmt.Sprintf("this node's object store is not that of node %s: "+
					"give all nodes the same object.store.* settings, the prefix included, and restart this one", outrankedBy)
			}
		})
		done()
		pause := c.interval
		if isBlind {
			pause /= probeSpacing
		}
		sleep.For(ctx, pause)
	}
}

// IsWriteOnly reports whether a read was denied by a store that had accepted the node's marker before. Waiting would not help then,
// so the node uses the store unchecked, and reports the missing permission.
func IsWriteOnly(hadMarker bool, err error) bool {
	return hadMarker && objectstore.CauseOf(err) == objectstore.CauseDenied
}

// round reads the markers of the other nodes, each time anew, because an endpoint can begin to lead to another store at any moment. The
// node's own marker would not show that, since it may lie there from an earlier visit. A node or a store that does not respond proves nothing.
func (c *comparison) round(ctx context.Context) (differs bool, outrankedBy string) {
	timeout := compareTimeout
	if c.Compared() { // uploads may wait for this round, so it must also pass on a slow store
		timeout += storeprobe.RequestTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.failure = nil
	agreeing := 0
	var others []raftnode.MemberStore
	missing := map[string]bool{} // of the others, those whose markers are not there at all
	peers := c.node.Status().Peers
	members, heard := len(peers), 1
	// A verdict stands until the node that caused it is heard again, or a majority has accepted this store. If its silence were
	// enough, its restart would clear two wrong nodes, which would then outrank it.
	accepting := 0
	verdictStands := slices.ContainsFunc(peers, func(p raftnode.Peer) bool { return p.ID == c.outrankedBy })
	for _, member := range c.node.MemberStores(ctx) {
		hasAccepted := member.Token != ""
		member.Token = tokenOf(member.StoreReport)
		if member.Token != "" || member.Problem != "" || member.StartedMs == 0 { // else its marker is on its way
			heard++
		}
		if member.Token == "" {
			continue
		}
		if member.ID == c.outrankedBy {
			verdictStands = false
		}
		token, err := storeprobe.Read(ctx, c.objects, markerPrefix+member.Instance)
		switch {
		case err == nil && token == member.Token:
			if !member.Mismatch {
				agreeing++
			}
			if hasAccepted {
				accepting++
			}
		case err == nil || errors.Is(err, objectstore.ErrNotFound):
			others = append(others, member)
			missing[member.ID] = err != nil
		default:
			c.failure = err
		}
	}
	c.conclusive = c.failure != nil || members > 0 && (heard >= members || agreeing+1 > members/2) || !c.mayWrite()
	own := raftnode.MemberStore{Instance: c.node.Instance(), StoreReport: c.node.StoreReport()}
	own.Agreeing = agreeing
	if len(others) > 0 {
		var err error
		own.HasClaim, err = c.hasClaim(ctx, c.node.Status().ClusterID)
		if err == nil && c.matches {
			err = c.path.checkReadBack(ctx)
		}
		if err != nil {
			c.failure = err
			return false, ""
		}
	}
	c.update(func() { c.report.Agreeing, c.report.HasClaim = own.Agreeing, own.HasClaim })
	if c.matches && own.HasClaim { // the store that was the cluster's still is, and somebody has deleted markers
		others = slices.DeleteFunc(others, func(other raftnode.MemberStore) bool { return missing[other.ID] })
	}
	for _, other := range others {
		// A node that is wrong stays so, however many others are given its settings.
		if !other.Mismatch && (own.Mismatch || outranks(other, own)) {
			return true, other.ID
		}
	}
	if verdictStands && accepting+1 <= members/2 {
		return true, c.outrankedBy
	}
	return len(others) > 0, ""
}

// hasClaim looks in the store for a cluster's claim on its prefix.
func (m *Monitor) hasClaim(ctx context.Context, cluster string) (bool, error) {
	owners, err := archive.Owners(ctx, m.objects)
	return slices.ContainsFunc(owners, func(o archive.Owner) bool { return o.ClusterID == cluster }), err
}

// outranks decides between two nodes with different stores: that which holds the cluster's claim is right, else that
// which more nodes share, else that of the node which has been running for longer.
func outranks(a, b raftnode.MemberStore) bool {
	if a.HasClaim != b.HasClaim {
		return a.HasClaim
	}
	return cmp.Or(cmp.Compare(a.Agreeing, b.Agreeing), cmp.Compare(b.StartedMs, a.StartedMs), cmp.Compare(a.Instance, b.Instance)) > 0
}
