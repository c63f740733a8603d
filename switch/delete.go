package switchover

import (
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// deleteLoop deletes the local prefixes of the queued partitions until the gate is closed. It never takes partition.roleMu,
// so it does not wait for a fetcher to stop.
func (g *Gate) deleteLoop() {
	ticker := g.clock.NewTicker(g.config.Interval)
	defer ticker.Stop()
	for {
		g.deletePass()
		select {
		case <-g.ctx.Done():
			return
		case <-g.deletions.kick:
		case <-ticker.Chan():
			g.deletions.releaseDelayed()
		}
	}
}

// deletePass makes one attempt to delete the local prefix of each partition that is ready in the queue.
func (g *Gate) deletePass() {
	for _, ref := range g.deletions.takeReady() {
		if g.ctx.Err() != nil {
			return
		}
		p, err := g.findPartition(ref)
		if err != nil {
			continue
		}
		again, err := g.deletePrefix(p)
		switch {
		case err != nil:
			// The deletion is not retried here. The failure handler decides what happens to the disk and the partition.
			g.logger.Error("deleting the classic prefix failed", "topic", ref.TopicID.String(), "partition", ref.Partition, "error", err)
			g.deps.Failures.LogDirFailed(ref, err)
		case again:
			g.deletions.retryLater(ref)
		}
	}
}

// deletePrefix deletes the local segments of the prefix that this broker knows to be in remote storage. again reports that
// segments remain which a later attempt may be able to delete.
func (g *Gate) deletePrefix(p *partition) (again bool, err error) {
	highest := g.deps.Remote.HighestOffset(p.ref)
	copying := g.deps.Remote.Copying(p.ref)
	runHook(g.hooks.deleting)
	p.mu.Lock()
	defer p.mu.Unlock()
	// Before the phase flag, the local logs may hold the only copy of the prefix. The state and p.log are read under the
	// exclusive lock, because a directory move may have replaced the log since the partition was queued.
	if p.log == nil || p.reg == nil || p.reg.State != ops.StatePrefixInRemoteStorage {
		return false, nil
	}
	defer p.updateMetrics()
	seal := p.reg.Seal()
	if p.mustKeepPrefix(copying) {
		g.warnPrefixKept(p)
		return holdsPrefix(p.log, seal), nil
	}
	p.warnedPrefixKept = false
	if err := deleteUploadedPrefix(p.log, seal, highest); err != nil {
		return false, err
	}
	if firstSegmentSpansSeal(p.log, seal) {
		g.warnSegmentSpansSeal(p)
		return false, nil
	}
	return holdsPrefix(p.log, seal), nil
}

// mustKeepPrefix reports whether all local segments of the prefix must be kept, because remote storage is disabled for the
// topic, or because this broker does not copy to it.
func (p *partition) mustKeepPrefix(copying bool) bool {
	return !copying || !ops.ConsolidationEnabledFor(p.reg.TopicConfig)
}

// deleteUploadedPrefix deletes every segment that lies entirely below the seal and ends at or before highest, the last
// offset in remote storage. The active segment cannot be deleted, so it is rolled first if it holds records of the prefix.
func deleteUploadedPrefix(log LocalLog, seal, highest int64) error {
	segments := log.Segments()
	if active := segments[len(segments)-1]; active.Base < seal && active.Base < active.End {
		if err := log.Roll(); err != nil {
			return err
		}
	}
	// Both bounds are needed. Segments from the seal on hold consolidated records, which are not part of the prefix.
	// Segments past highest are not listed in this broker's remote storage metadata, which can lag behind the phase flag.
	return log.DeleteBelow(min(seal, highest+1))
}

// holdsPrefix reports whether the log holds any record below the seal.
func holdsPrefix(log LocalLog, seal int64) bool {
	return slices.ContainsFunc(log.Segments(), func(s Segment) bool { return s.Base < seal && s.Base < s.End })
}

// firstSegmentSpansSeal reports whether the first non-empty segment has records on both sides of the seal. If so, no more of
// the prefix can be deleted.
func firstSegmentSpansSeal(log LocalLog, seal int64) bool {
	for _, s := range log.Segments() {
		if s.Base < s.End {
			return s.Base < seal && s.End > seal
		}
	}
	return false
}

// warnPrefixKept logs that the local prefix cannot be deleted. It logs once, until deletion is allowed again. The caller
// holds p.mu exclusively.
func (g *Gate) warnPrefixKept(p *partition) {
	if !p.warnedPrefixKept && holdsPrefix(p.log, p.reg.Seal()) {
		g.logger.Warn("the local classic prefix is kept: remote storage or remote copy is disabled",
			"topic", p.ref.TopicID.String(), "partition", p.ref.Partition)
	}
	p.warnedPrefixKept = true
}

// warnSegmentSpansSeal logs, once for each partition, that a segment with records of the prefix is left to retention. The
// caller holds p.mu exclusively.
func (g *Gate) warnSegmentSpansSeal(p *partition) {
	if !p.warnedSpansSeal {
		g.logger.Warn("a local segment that spans the seal is left to retention; it is not read below the seal",
			"topic", p.ref.TopicID.String(), "partition", p.ref.Partition)
	}
	p.warnedSpansSeal = true
}
