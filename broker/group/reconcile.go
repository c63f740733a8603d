package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/ops"
)

// report is what a request says of the partitions that its member uses.
type report struct {
	// uses is nil if the request does not say.
	uses func(partition.Partition) bool
	// complete says that the member joins, or has lost an answer. No assignment is on its way to it, so what it does
	// not use can go at once. It must: the member would see no change, and never report a release.
	complete bool
}

func (r report) released(partitions partition.Set) bool {
	return r.uses != nil && !slices.ContainsFunc(partitions, r.uses)
}

// reconcile takes a member as far towards its target as it can go, and reports whether its row has changed.
// It gives up partitions under its old epoch; only then it gets the target's, and the partitions that nobody holds.
func (c *consumerGroup) reconcile(m *consumerMember, r report) (changed bool) {
	if len(m.Revoking) > 0 {
		if !r.released(m.Revoking) {
			return false
		}
		c.release(m)
		changed = true
	}
	if !m.targeted || m.reached && m.Epoch == c.targeting.epoch {
		return changed
	}
	kept, surplus, lacking := partition.Diff(m.Assigned, m.target)
	if len(surplus) > 0 {
		m.Assigned, m.Revoking, changed = kept, surplus, true
		if !r.complete || !r.released(surplus) {
			c.awaitRelease(m)
			return true
		}
		c.release(m)
	}
	if m.Epoch != c.targeting.epoch {
		m.PreviousEpoch, m.Epoch, changed = m.Epoch, c.targeting.epoch, true
	}
	return c.grant(m, lacking) || changed
}

func (c *consumerGroup) awaitRelease(m *consumerMember) {
	if m.revokeBy.IsZero() {
		m.revokeBy = c.group.term.now().Add(m.Rebalance)
		c.group.by(m.revokeBy)
	}
}

func (c *consumerGroup) release(m *consumerMember) {
	c.free(m.Revoking)
	m.Revoking, m.revokeBy = nil, time.Time{}
}

// dropUnsubscribed is for a member that starts anew, perhaps with another subscription than it had before. It uses
// nothing yet, and would read its former topics until the next target. No expression is matched under the lock, so
// what another one selected is dropped.
func (c *consumerGroup) dropUnsubscribed(m *consumerMember, before *profile) {
	if m.sameSubscription(before) {
		return
	}
	var kept partition.Set
	for topic, partitions := range m.Assigned.Topics() {
		_, named := slices.BinarySearch(m.Topics, topic.Name)
		_, wasNamed := slices.BinarySearch(before.Topics, topic.Name)
		if named || !wasNamed && m.Regex != "" && m.Regex == before.Regex {
			kept = append(kept, partitions...)
		} else {
			c.free(partitions)
		}
	}
	m.Assigned = kept
}

// grant gives a member those of the partitions that nobody holds, and reports whether there were any.
func (c *consumerGroup) grant(m *consumerMember, lacking partition.Set) bool {
	var granted partition.Set
	for _, p := range lacking {
		if c.owners[p.Log()] == nil {
			p.Since, c.owners[p.Log()] = m.Epoch, m
			granted = append(granted, p)
		}
	}
	m.reached = len(granted) == len(lacking)
	if len(granted) == 0 {
		return false
	}
	m.Assigned = partition.Union(m.Assigned, granted)
	return true
}

// mustRejoin reports whether a classic member has something to give up or to take.
func (c *consumerGroup) mustRejoin(m *consumerMember) bool {
	if len(m.Revoking) > 0 || !m.targeted || m.reached {
		return len(m.Revoking) > 0
	}
	_, surplus, lacking := partition.Diff(m.Assigned, m.target)
	m.reached = len(surplus)+len(lacking) == 0
	return len(surplus) > 0 || slices.ContainsFunc(lacking, func(p partition.Partition) bool { return c.owners[p.Log()] == nil })
}

// checkCommit says whether a commit comes from a member, under an epoch that lets it commit these partitions.
func (c *consumerGroup) checkCommit(r *Commit) int16 {
	m := c.members[r.Member]
	switch {
	case m == nil:
		return kerr.UnknownMemberID.Code
	case m.Classic == nil && r.WithoutEpoch:
		return kerr.UnsupportedVersion.Code
	case !m.Away && !slices.ContainsFunc(r.Offsets, func(o ops.CommittedOffset) bool {
		return !c.mayCommit(m, r.Generation, ops.LogRef{TopicID: o.TopicID, Partition: o.Partition})
	}):
		return 0
	case m.Classic != nil:
		return kerr.IllegalGeneration.Code
	}
	return kerr.StaleMemberEpoch.Code
}

// mayCommit takes an older epoch for a partition that the member has held since then, because commits cross
// heartbeats. It takes the present one for any partition but one that another member got later.
func (c *consumerGroup) mayCommit(m *consumerMember, epoch int32, log ops.LogRef) bool {
	owner := c.owners[log]
	if epoch == m.Epoch && (owner == m || owner == nil) {
		return true
	}
	if epoch > m.Epoch || epoch < m.Epoch && owner != m {
		return false
	}
	held, ok := owner.Assigned.Find(log)
	if !ok {
		held, _ = owner.Revoking.Find(log)
	}
	return held.Since <= epoch
}
