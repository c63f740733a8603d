package group

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

const (
	// maxTermPartitions limits the partitions in the targets of all groups, which use about 100 bytes each. Above the limit, a target may
	// grow only by smallGrowthPartitions, so that groups of an ordinary size keep working.
	maxTermPartitions, smallGrowthPartitions = 3_000_000, 1000
	// noCapacityRetryInterval is how often a target that exceeded maxTermPartitions is computed again.
	noCapacityRetryInterval = 10 * time.Second
)

// targeting tracks the target assignment of a consumer-type group.
type targeting struct {
	epoch int32 // the group epoch for which the last target was computed
	// topics is a hash of the topics from which the last target was computed. The hash is zero after a load, because targets are not
	// stored.
	topics     uint64
	partitions int // the number of partitions in the last target

	wanted    bool // an input may have changed since the last computation started
	running   bool
	computed  chan struct{} // closed when the running computation, or else the next, ends; nil until needed
	notBefore time.Time
}

// retarget schedules a new computation of the target assignment. Computations start at most once per assignment interval.
func (c *consumerGroup) retarget() {
	c.targeting.wanted = true
	c.beginTarget()
}

// maxShareJoinWait is how soon a target must be due for a new member of a share group to wait for the target. The value equals the default
// assignment interval.
const maxShareJoinWait = time.Second

// nextTarget returns a channel that is closed when the running target computation ends, or nil if a new member should not wait. A member of
// a share group also waits for a computation that is due soon, because the member then gets partitions immediately, regardless of the other
// members.
func (c *consumerGroup) nextTarget() <-chan struct{} {
	t := &c.targeting
	isDueSoon := c.share && t.wanted && t.notBefore.Sub(c.group.term.now()) <= maxShareJoinWait
	if !t.running && !isDueSoon {
		return nil
	}
	if t.computed == nil {
		t.computed = make(chan struct{})
	}
	return t.computed
}

// beginTarget starts the target computation in the background if an input has changed (wanted), no computation is running, and the
// assignment interval has passed (notBefore). An empty group needs no computation.
func (c *consumerGroup) beginTarget() {
	now := c.group.term.now()
	t := &c.targeting
	switch {
	case !t.wanted || t.running:
		return
	case len(c.members) == 0:
		t.wanted = false
		t.epoch = c.epoch
		t.partitions = 0
		return
	case now.Before(t.notBefore):
		c.group.scheduleCheck(t.notBefore)
		return
	}
	t.wanted = false
	t.running = true
	t.notBefore = now.Add(c.group.timing.AssignmentInterval)
	c.group.term.running.Go(c.computeTarget)
}

// computeTarget runs a targetJob outside the lock, and installs the result. A retry is scheduled if the job fails, or if the targets of all
// groups would exceed maxTermPartitions.
func (c *consumerGroup) computeTarget() {
	t := c.group.term
	t.mu.Lock()
	job := c.newJob()
	t.mu.Unlock()
	err := job.run(t.ctx, t.Coordinator)
	t.mu.Lock()
	defer t.mu.Unlock()
	c.targeting.running = false
	// Wake the joins that wait for this target.
	if c.targeting.computed != nil {
		close(c.targeting.computed)
		c.targeting.computed = nil
	}
	if c.group.dropped || c.group.consumer != c {
		return
	}
	if err == nil && c.streams != nil {
		c.streams.setLayout(job.streams.layout)
	}
	switch {
	case errors.Is(err, kerr.NotCoordinator):
		c.group.drop(kerr.NotCoordinator.Code)
		return
	case err != nil:
		c.group.log().Warn("kafka: cannot compute the assignment of a group; retrying", "error", err)
		c.targeting.wanted = true
		c.targeting.notBefore = t.now().Add(time.Second)
	// There is nothing to install: the last target is still valid, or a streams group is in its initial rebalance delay.
	case job.unchanged(), c.streams != nil && job.streams.delayed:
	case c.hasCapacity(job.partitions):
		c.install(job)
	default:
		c.group.log().Warn("kafka: a "+c.kind()+" group waits for its assignment: the groups on this broker hold too many partitions; "+
			"add brokers or narrow subscriptions",
			"partitions", job.partitions, "limit", maxTermPartitions)
		c.targeting.wanted = true
		c.targeting.notBefore = t.now().Add(noCapacityRetryInterval)
	}
	// The target omits a topic that is being migrated.
	if job.withheld {
		c.retryWithheld()
	}
	c.beginTarget()
}

// partitions returns the number of partitions that the group keeps in memory. A group that was just loaded has owners, but no target.
func (c *consumerGroup) partitions() int { return max(c.targeting.partitions, len(c.owners)) }

// hasCapacity reports whether a target with this many partitions is allowed under maxTermPartitions, the limit for all groups of this
// broker together. A small growth is always allowed, so that ordinary groups keep working.
func (c *consumerGroup) hasCapacity(partitions int) bool {
	total := partitions - c.partitions()
	if total <= smallGrowthPartitions {
		return true
	}
	for _, each := range c.group.term.consumers {
		total += each.partitions()
	}
	return total <= maxTermPartitions
}

// newJob copies the inputs of a target computation from the group, so that the computation can run outside the lock.
func (c *consumerGroup) newJob() *targetJob {
	j := &targetJob{group: c.group.id, epoch: c.epoch, before: c.targeting, share: c.newShareJob(), streams: c.newStreamsJob()}
	j.members = make([]jobMember, 0, len(c.members))
	for _, m := range c.members {
		j.members = append(j.members,
			jobMember{member: m, row: m.memberRow, pattern: c.patterns[m.Regex], offsets: m.offsets.reached, target: m.target})
	}
	return j
}

// install makes a job's result the group's target. j.before describes the last target.
//
// Members need a new epoch for a new target. A change of the members has already raised the group epoch. If the epoch is unchanged since
// the last target, then the topics have changed, and install starts the new epoch. The first target after a load (j.before.topics is 0) is
// an exception: that target is only recomputed because targets are not stored, so a new epoch starts only if the target differs from the
// assignments.
func (c *consumerGroup) install(j *targetJob) {
	if j.epoch == j.before.epoch && (j.before.topics != 0 || j.moves()) {
		// The group has changed while the job ran, so the result is outdated.
		if c.epoch != j.epoch {
			return // the next job is scheduled already
		}
		c.epoch++
		j.epoch = c.epoch
		// An empty change stores the new group epoch.
		c.group.record(&change{}, nil)
	}
	for i := range j.members {
		each := &j.members[i]
		// Skip members that have left or changed their subscription while the job ran.
		if m := each.member; c.members[m.ID] == m && m.sameSubscription(&each.row.profile) {
			m.target = each.target
			m.hasTarget = true
			m.converged = false
		}
	}
	if j.unassigned > 0 {
		c.group.log().Warn("kafka: partitions stay unassigned because their members cannot hold more; add members",
			"partitions", j.unassigned)
	}
	if j.epoch != j.before.epoch {
		c.group.term.metrics.rebalances.Inc()
		c.group.log().Info("kafka: a "+c.kind()+" group has a new target assignment",
			"epoch", j.epoch, "members", len(j.members), "assignor", j.assignor)
	}
	c.targeting.epoch = j.epoch
	c.targeting.topics = j.topics
	c.targeting.partitions = j.partitions
}

// targetJob computes one target assignment from a copy of the group.
type targetJob struct {
	group   string
	epoch   int32
	before  targeting
	members []jobMember
	share   *shareJob   // set only for a share group
	streams *streamsJob // set only for a streams group

	assignor   string
	topics     uint64
	partitions int  // the number of partitions in all members' targets
	unassigned int  // partitions that did not fit into their members' rows
	withheld   bool // a topic that is being migrated was excluded
}

type jobMember struct {
	member  *consumerMember // use only under the lock
	row     memberRow
	pattern *pattern
	offsets []kmsg.TaskOffset
	target  partition.Set // the previous target, which the job replaces
}

// unchanged reports whether the last target is still valid, because neither the group epoch nor the topics have changed.
func (j *targetJob) unchanged() bool { return j.epoch == j.before.epoch && j.topics == j.before.topics }

// moves reports whether any member's target differs from its assignment.
func (j *targetJob) moves() bool {
	for i := range j.members {
		if m := &j.members[i]; !m.target.Equal(m.row.Assigned) {
			return true
		}
	}
	return false
}
