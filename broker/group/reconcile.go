package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/ops"
)

// ownershipReport describes the partitions that a member claims to own in a request.
type ownershipReport struct {
	// uses reports whether the member owns a partition. uses is nil if the request does not list the owned partitions.
	uses func(partition.Partition) bool
	// complete means that the member is joining, or has lost a response. No assignment is in flight to the member, so partitions that the
	// member does not own can be released immediately. They must be, because the member would see no change, and would never report a
	// release.
	complete bool
}

// released reports whether the request confirms that the member owns none of the partitions.
func (r ownershipReport) released(partitions partition.Set) bool {
	return r.uses != nil && !slices.ContainsFunc(partitions, r.uses)
}

// reconcile moves a member as far toward its target assignment as possible, and reports whether the member's row has changed. The member
// first revokes partitions under its old epoch. Only then does the member get the target's epoch, and the target's partitions that are
// free. r is what the request reports as owned. A share group has no owners, so the member takes the target directly.
func (c *consumerGroup) reconcile(m *consumerMember, r ownershipReport) (changed bool) {
	if c.share {
		return c.takeTarget(m)
	}
	if len(m.Revoking) > 0 {
		if !r.released(m.Revoking) {
			return false
		}
		c.release(m)
		changed = true
	}
	if !m.hasTarget || (m.converged && m.Epoch == c.targeting.epoch) {
		return changed
	}
	kept, surplus, missing := partition.Diff(m.Assigned, m.target)
	if c.streams != nil { // a standby task is kept until it can be promoted to active
		var promoted partition.Set
		promoted, surplus = task.Promotions(surplus, missing)
		kept = partition.Union(kept, promoted)
	}
	if len(surplus) > 0 {
		m.Assigned = kept
		m.Revoking = surplus
		changed = true
		// Wait for the member to confirm the revocation, unless this request lists all that the member owns, and none of the surplus.
		if !r.complete || !r.released(surplus) {
			c.awaitRelease(m)
			return true
		}
		c.release(m)
	}
	if m.Epoch != c.targeting.epoch {
		m.PreviousEpoch = m.Epoch
		m.Epoch = c.targeting.epoch
		changed = true
	}
	return c.grant(m, missing) || changed
}

// awaitRelease starts the rebalance timeout within which a member must revoke partitions, unless the timeout is already running.
func (c *consumerGroup) awaitRelease(m *consumerMember) {
	if m.revokeDeadline.IsZero() {
		m.revokeDeadline = c.group.term.now().Add(m.Rebalance)
		if floor := m.silentSince.Add(c.group.term.unheardTimeout(0)); m.unheard && m.revokeDeadline.Before(floor) {
			m.revokeDeadline = floor
		}
		c.group.scheduleCheck(m.revokeDeadline)
	}
}

// release frees the partitions that a member was revoking.
func (c *consumerGroup) release(m *consumerMember) {
	c.free(m, m.Revoking)
	m.Revoking = nil
	m.revokeDeadline = time.Time{}
}

// dropUnsubscribed frees the partitions that a restarted member no longer subscribes to. before is the previous profile. The member owns
// nothing yet, and would otherwise read the former topics until the next target. Regular expressions are not matched under the lock, so
// topics that a different expression selected are dropped too.
func (c *consumerGroup) dropUnsubscribed(m *consumerMember, before *profile) {
	if c.streams != nil || m.sameSubscription(before) {
		return
	}
	var kept partition.Set
	for topic, partitions := range m.Assigned.Topics() {
		_, named := slices.BinarySearch(m.Topics, topic.Name)
		_, wasNamed := slices.BinarySearch(before.Topics, topic.Name)
		if named || (!wasNamed && m.Regex != "" && m.Regex == before.Regex) {
			kept = append(kept, partitions...)
		} else {
			c.free(m, partitions)
		}
	}
	m.Assigned = kept
}

// grant assigns to a member the missing partitions that are free, and reports whether any partition was assigned. missing is the part of
// the target that the member does not hold yet.
func (c *consumerGroup) grant(m *consumerMember, missing partition.Set) bool {
	var granted partition.Set
	for _, p := range missing {
		if c.isFree(m, p) {
			// The member may commit offsets for the partition under this member epoch or a later epoch.
			p.Since = m.Epoch
			granted = append(granted, p)
		}
	}
	m.converged = len(granted) == len(missing)
	if len(granted) == 0 {
		return false
	}
	if c.streams != nil {
		// A task that is granted as active replaces the member's standby of the same task.
		c.streams.dropPromoted(m, granted)
	}
	c.hold(m, granted)
	m.Assigned = partition.Union(m.Assigned, granted)
	return true
}

// mustRejoin reports whether a classic member has partitions to revoke, or free partitions to take. Such a member must rejoin, because its
// assignment changes only in a JoinGroup. mustRejoin also marks a member that holds exactly its target as converged, so that later
// heartbeats skip the comparison.
func (c *consumerGroup) mustRejoin(m *consumerMember) bool {
	if len(m.Revoking) > 0 || !m.hasTarget || m.converged {
		return len(m.Revoking) > 0
	}
	_, surplus, missing := partition.Diff(m.Assigned, m.target)
	m.converged = len(surplus)+len(missing) == 0
	return len(surplus) > 0 || slices.ContainsFunc(missing, func(p partition.Partition) bool { return c.owners[p.Log()] == nil })
}

// checkCommit returns 0 if a commit comes from a member, under an epoch that is valid for these partitions. Generation holds the member
// epoch. WithoutEpoch marks a request version that is too old for a member of the consumer protocol.
func (c *consumerGroup) checkCommit(r *Commit) int16 {
	m := c.members[r.Member]
	switch {
	case m == nil:
		return kerr.UnknownMemberID.Code
	case m.Classic == nil && r.WithoutEpoch:
		return kerr.UnsupportedVersion.Code
	case c.streams != nil:
		return c.streams.checkCommit(m, r)
	case !m.Away && !slices.ContainsFunc(r.Offsets, func(o ops.CommittedOffset) bool {
		return !c.mayCommit(m, r.Generation, ops.LogRef{TopicID: o.TopicID, Partition: o.Partition})
	}):
		return 0
	case m.Classic != nil:
		return kerr.IllegalGeneration.Code
	}
	return kerr.StaleMemberEpoch.Code
}

// mayCommit reports whether a member may commit an offset for a partition under the given epoch. An older epoch is accepted if the member
// has held the partition since that epoch, because commits race with heartbeats. The current epoch is accepted for any partition, unless
// another member got the partition at a later epoch. For example, a member at epoch 7 that got a partition at epoch 5 may commit the
// partition under the epochs 5 to 7.
func (c *consumerGroup) mayCommit(m *consumerMember, epoch int32, log ops.LogRef) bool {
	owner := c.owners[log]
	if epoch == m.Epoch && (owner == m || owner == nil) {
		return true
	}
	if epoch > m.Epoch || (epoch < m.Epoch && owner != m) {
		return false
	}
	// Two cases remain: an older epoch for the member's own partition, and the current epoch for another member's partition. In both cases,
	// the owner must have got the partition (Since) no later than the commit's epoch.
	held, ok := owner.Assigned.Find(log)
	if !ok {
		held, _ = owner.Revoking.Find(log)
	}
	return held.Since <= epoch
}
