package switchover

import (
	"fmt"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// Apply makes this broker take the role that reg gives it. Call it at startup with the current registration, and then in log
// order for every change to the registration or to the topic's config.
//
// A starting broker must not replay the registrations that it missed. It would take a past role with today's log, and could
// treat uncommitted records as committed. Apply ignores a registration that is older than the last one applied. Applying the
// same one again is harmless.
//
// When Apply returns, the role has changed and the fetchers have been started or stopped. It may wait for a read, a deletion
// or a fetch of this partition, so a broker should apply the changes of many partitions on several goroutines. A storage
// error goes to the LogDirFailureHandler, and leaves the partition offline.
//
// A broker may also apply a partition of which it has no local log, in order to read it from the other tiers.
func (g *Gate) Apply(reg Registration) {
	p := g.findOrAddPartition(reg.Ref())
	g.changeRole(p, &reg)
}

// Evicted tells the gate that the classic fetcher has dropped a partition at the seal. It takes neither the role lock nor
// the log lock, so a fetcher may call it while a role change waits for that fetcher.
func (g *Gate) Evicted(ref ops.LogRef) {
	g.deletions.add(ref)
	g.roleReapplies.add(ref)
}

// reapplyLoop applies the current role again for each partition that was passed to Evicted, so that consolidation can begin.
// It runs until the gate is closed, on a goroutine of its own because it waits for role locks.
func (g *Gate) reapplyLoop() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.roleReapplies.kick:
			g.reapplyPass()
		}
	}
}

// reapplyPass applies the current role again for each queued partition.
func (g *Gate) reapplyPass() {
	for _, ref := range g.roleReapplies.takeReady() {
		if p, err := g.findPartition(ref); err == nil {
			g.changeRole(p, nil)
		}
	}
}

// LeavesClassic reports whether the classic fetcher should drop a partition, and then call Evicted. That is so when the
// replica has reached the seal, and either is in the ISR or is no longer needed there. It is also so if the gate has no log
// or registration for the partition.
func (g *Gate) LeavesClassic(ref ops.LogRef) bool {
	p, err := g.findPartition(ref)
	if err != nil {
		return true
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.reg == nil || p.log == nil || p.isClassicFetchDone(g.config.BrokerID)
}

// changeRole takes the role that reg gives this broker, or the current role again if reg is nil. After the locks are
// released, it reports any storage error, and wakes the reads and background work that depend on the role.
func (g *Gate) changeRole(p *partition, reg *Registration) {
	if err := g.takeRoleAndUpdateFetchers(p, reg); err != nil {
		g.deps.Failures.LogDirFailed(p.ref, err)
	}
	p.changed.Wake()
	if s := p.state.Load(); s != nil && *s == ops.StatePrefixInRemoteStorage {
		g.deletions.add(p.ref)
	}
	g.wakeCommitLoop()
}

// takeRoleAndUpdateFetchers is the part of a role change that holds p.roleMu.
func (g *Gate) takeRoleAndUpdateFetchers(p *partition, reg *Registration) error {
	p.roleMu.Lock()
	defer p.roleMu.Unlock()
	plan, err := p.takeRole(reg, g.config.BrokerID, g.clock.Now())
	// takeRole has released the log lock by now. Stopping a fetcher may wait for its append, which needs that lock, so doing
	// it any earlier could deadlock.
	if plan != nil {
		g.updateFetchers(p.ref, plan)
	}
	g.logOfflineChange(p)
	return err
}

// logOfflineChange logs when a partition goes offline, when the reason changes, and when it is online again. The caller
// holds p.roleMu.
func (g *Gate) logOfflineChange(p *partition) {
	reason := p.status(g.config.BrokerID).Offline
	if reason == p.loggedOfflineReason {
		return
	}
	p.loggedOfflineReason = reason
	attrs := []any{"topic", p.ref.TopicID.String(), "partition", p.ref.Partition}
	if reason == "" {
		g.logger.Info("the partition is online again", attrs...)
		return
	}
	g.logger.Error("the partition is offline on this broker", append(attrs, "reason", reason)...)
}

// fetchPlan says which fetchers should run for a partition.
type fetchPlan struct {
	classic       bool  // replicate from the leader
	consolidation bool  // copy diskless records to the local log
	rebuild       bool  // restart the log at the seal before consolidating
	leader, epoch int32 // the leader and leader epoch for the classic fetcher
}

// updateFetchers starts and stops a partition's fetchers according to the plan. It stops the unwanted fetcher before it
// starts the other, because both append to the same log.
func (g *Gate) updateFetchers(ref ops.LogRef, plan *fetchPlan) {
	if !plan.classic {
		g.deps.Fetchers.StopClassic(ref)
	}
	if plan.consolidation {
		g.deps.Fetchers.StartConsolidation(ref, plan.rebuild)
	} else {
		g.deps.Fetchers.StopConsolidation(ref)
	}
	if plan.classic {
		g.deps.Fetchers.StartClassic(ref, plan.leader, plan.epoch)
	}
}

// takeRole prepares the local log for the role in reg, and then installs reg. If reg is nil, it applies the current
// registration again. It holds the log lock exclusively, so no append or read sees the new role with an unprepared log.
//
// It returns the fetchers that should run, or nil if they need no change. After a storage error, the registration is still
// installed, and the partition is offline.
func (p *partition) takeRole(reg *Registration, brokerID int32, now time.Time) (*fetchPlan, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case reg == nil && p.reg == nil:
		return nil, nil
	case reg == nil:
		reg = p.reg
	case p.reg != nil && !reg.isAtLeastAsNewAs(p.reg):
		return nil, nil
	}
	defer p.updateMetrics()
	if p.log == nil {
		p.reg = reg
		return nil, nil
	}
	err := p.prepareLog(reg, brokerID)
	switch {
	case p.reg == nil || p.reg.LeaderEpoch != reg.LeaderEpoch:
		p.progress.reset(p.log.EndOffset(), now)
	case p.reg.PartitionEpoch != reg.PartitionEpoch:
		// Earlier ISR requests carry the old partition epoch, so the control plane can no longer apply them.
		p.progress.clearProposed()
	}
	p.reg = reg
	if err == nil {
		err = p.advanceHighWatermark(brokerID) // a smaller ISR may allow a higher high watermark
	}
	p.offlineReason = ""
	switch {
	case err != nil:
		p.offlineReason = "its log directory failed: " + err.Error()
	case reg.Leader == brokerID:
		p.offlineReason = reg.leaderOfflineReason(p.log.EndOffset())
	}
	return p.planFetchers(brokerID), err
}

// prepareLog brings the local log into the condition that reg requires. It seals or unseals the log, truncates it to a
// committed seal, and rolls the active segment where the prefix ends. The caller holds mu exclusively.
func (p *partition) prepareLog(reg *Registration, brokerID int32) error {
	leads := reg.Leader == brokerID
	if reg.State == ops.StateClassic {
		return p.log.Unseal()
	}
	// A log is always opened unsealed, so every role change seals it again. Otherwise a restarted leader could append
	// classic records at offsets that diskless storage owns.
	if err := p.log.Seal(); err != nil {
		return err
	}
	if reg.Sealed() {
		if err := p.truncateToSeal(reg, leads || (reg.State.ClassicPrefixWaitingForUpload() && reg.inISR(brokerID))); err != nil {
			return err
		}
	}
	// Only closed segments are uploaded, and a sealed log gets no produced records that would make it roll. The leader must
	// therefore roll it, or the end of the prefix would never reach remote storage.
	if (leads && reg.State.ClassicPrefixOnlyOnLocalDisks()) || reg.prefixEndsInActiveSegment(p.log) {
		return p.log.Roll()
	}
	return nil
}

// prefixEndsInActiveSegment reports whether the prefix is in remote storage and the non-empty active segment ends exactly at
// the seal. The first consolidated record would then go into that segment, and prevent its deletion.
func (r *Registration) prefixEndsInActiveSegment(log LocalLog) bool {
	segments := log.Segments()
	active := segments[len(segments)-1]
	return r.State == ops.StatePrefixInRemoteStorage && active.End == r.Seal() && active.Base < active.End
}

// truncateToSeal removes classic records at or above the seal, which were never committed. It keeps consolidated records,
// because the control plane may already have pruned them from diskless storage.
//
// holdsPrefix says that this broker had the whole prefix when the seal was committed, or has caught up since. Its records
// below the seal are then committed, and its high watermark is raised to the seal. A follower needs this too, because
// consumers read from it, and its stopped classic fetcher no longer brings it the leader's high watermark.
func (p *partition) truncateToSeal(reg *Registration, holdsPrefix bool) error {
	if p.log.EndOffset() > reg.Seal() {
		consolidated, err := isConsolidatedFromSeal(p.log, reg)
		if err == nil && !consolidated {
			err = p.truncate(reg.Seal())
		}
		if err != nil {
			return err
		}
	}
	if holdsPrefix && p.log.EndOffset() >= reg.Seal() && p.log.HighWatermark() < reg.Seal() {
		return p.log.SetHighWatermark(reg.Seal())
	}
	return nil
}

// truncate truncates the log, and the future log if a directory move is in progress, so that a promotion cannot bring the
// removed records back. The caller holds mu exclusively.
func (p *partition) truncate(offset int64) error {
	if p.future != nil {
		if err := p.future.Truncate(offset); err != nil {
			return err
		}
	}
	return p.log.Truncate(offset)
}

// isConsolidatedFromSeal reports whether all local records at or above the seal were written by consolidation. They must all
// have the consolidation epoch, and the first batch must be of kind Consolidated. The epoch alone is not enough: if an
// operator sealed a classic partition directly, its leader wrote classic records in that same epoch.
func isConsolidatedFromSeal(log LocalLog, reg *Registration) (bool, error) {
	from := max(reg.Seal(), log.LocalLogStartOffset())
	if !allInEpochFrom(log.Epochs(), from, reg.consolidationEpoch()) {
		return false, nil
	}
	first, err := log.Read(from, log.EndOffset(), 1)
	return len(first) == 0 || first[0].Kind == Consolidated, err
}

// allInEpochFrom reports whether the epoch cache assigns offset, and every later offset, to the given epoch.
func allInEpochFrom(epochs []EpochStart, offset int64, epoch int32) bool {
	covered := false
	for i, e := range epochs {
		if i+1 < len(epochs) && epochs[i+1].Start <= offset {
			continue // this epoch ends at or before offset
		}
		if e.Epoch != epoch {
			return false
		}
		covered = covered || e.Start <= offset
	}
	return covered
}

// leaderOfflineReason returns why a leader whose log ends at end cannot serve the partition, or "" if it can. A leader that
// lacks part of the prefix can serve only if the prefix is in remote storage, from which its log can be rebuilt.
func (r *Registration) leaderOfflineReason(end int64) string {
	switch {
	case !r.Sealed() || end >= r.Seal():
		return ""
	case r.State.ClassicPrefixWaitingForUpload():
		return fmt.Sprintf("this leader's log ends at %d, below the seal %d, and the prefix is only on local disks: "+
			"move leadership to a replica that holds the prefix", end, r.Seal())
	case !ops.ConsolidationEnabledFor(r.TopicConfig):
		return fmt.Sprintf("this leader's log ends at %d, below the seal %d, and remote storage is disabled for the topic: it "+
			"cannot rebuild the log", end, r.Seal())
	}
	return ""
}

// isClassicFetchDone reports whether this replica has no more need of the classic fetcher. The caller holds mu.
//
// A follower at the seal has all classic records. While the prefix is only on local disks, it still keeps fetching until it
// is in the ISR, because its fetch at the seal is what makes the leader add it.
//
// A follower that is still below the seal when the prefix is in remote storage gets no more records. It serves nothing from
// its own log, and is rebuilt if it becomes the leader.
func (p *partition) isClassicFetchDone(brokerID int32) bool {
	r := p.reg
	if r.State == ops.StateBornDiskless {
		return true
	}
	reachedSeal := r.Sealed() && p.log.EndOffset() >= r.Seal()
	return reachedSeal && (r.State == ops.StatePrefixInRemoteStorage || r.inISR(brokerID))
}

// planFetchers returns the fetchers that the current role needs. A log that ends below the seal cannot take consolidated
// records without a gap, so only a leader consolidates it, after a rebuild. The caller holds mu.
func (p *partition) planFetchers(brokerID int32) *fetchPlan {
	r := p.reg
	leads := p.reg.Leader == brokerID
	belowSeal := p.log.EndOffset() < r.Seal()
	online := p.offlineReason == ""
	return &fetchPlan{
		leader: r.Leader, epoch: r.LeaderEpoch,
		classic:       online && !leads && r.Leader >= 0 && !p.isClassicFetchDone(brokerID),
		consolidation: online && r.consolidationActive() && (!belowSeal || leads),
		rebuild:       belowSeal && leads,
	}
}
