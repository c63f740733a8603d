package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/store"
)

// minErasureStep keeps a tiny bound from causing busy loops.
const minErasureStep = 100 * time.Millisecond

// erasureBound returns the time within which every copy of a deleted record must be gone, or 0 if there is no limit. The default applies
// only to a node with an object store, because otherwise another system stores and deletes the records.
func (c *Config) erasureBound() time.Duration {
	if !c.hasExplicitErasureBound() && !c.hasObjectStore() {
		return 0
	}
	return c.Merge.DeadAgeBound()
}

// hasExplicitErasureBound reports whether the operator has set the bound. Such a bound is a promise, so settings and holds that would break
// it are rejected or reported. They extend the default bound instead.
func (c *Config) hasExplicitErasureBound() bool { return c.Merge.MaxDeadAge > 0 }

// paceErasure shortens intervals, so that every copy of a record is gone within the erasure bound of its deletion. The merger
// rewrites the committed objects. All other copies are removed by their age, counted from the write, which precedes any deletion.
// Each fraction is the part of the bound that a step may take. A base is a full copy of the state in the archive, the floor is the
// archive's oldest restorable index, and a round is one pass of the node's erasure:
//
//	state file   flushed 1/8, free pages overwritten 1/8
//	archive      flushed or uploaded 1/8, next base 1/4, window and file cleaner 1/4 (see validateDeadAge)
//	raft log     as the archive, since it waits for the floor, and the next round 1/8
//	orphans      age 1/4, next scan 1/4
//
// The window is never shortened.
func (c *Config) paceErasure() {
	if c.erasureBound() == 0 {
		return
	}
	eighth := max(c.erasureBound()/8, minErasureStep)
	c.Gather.MaxAge, c.Archive.Interval = min(c.Gather.MaxAge, eighth), min(c.Archive.Interval, eighth)
	c.Node.EraseInterval = atMost(c.Node.EraseInterval, eighth)
	c.Archive.MaxBaseAge = atMost(c.Archive.MaxBaseAge, 2*eighth)
	c.Archive.ListInterval = min(cmp.Or(c.Archive.ListInterval, time.Hour), 2*eighth) // finds puts that timed out and still arrived
	if c.OrphanScanner.Interval > 0 {
		c.OrphanScanner.Interval = min(c.OrphanScanner.Interval, 2*eighth)
	}
	// Pauses would make a scan of a large bucket outlast a short bound. Within the default bound, the default pace covers ten million
	// objects.
	if c.hasExplicitErasureBound() {
		c.OrphanScanner.MaxObjectsPerCycle = 0
	}
}

// atMost limits a duration for which 0 means never.
func atMost(d, limit time.Duration) time.Duration { return min(cmp.Or(d, limit), limit) }

// minOrphanFence is far longer than a broker or worker goes on trying to commit an object.
const minOrphanFence = 10 * time.Minute

func (c *Config) fencesOrphans() bool {
	return c.Node.Settings.ObjectFenceRetentionMs >= minOrphanFence.Milliseconds()
}

// erasureWarnings name the settings that leave copies beyond the bound.
func (c *Config) erasureWarnings() (warnings []string) {
	if !c.hasExplicitErasureBound() || !c.hasObjectStore() {
		return nil
	}
	const uncovered = "reclaim.max.dead.age.ms: does not cover orphaned objects, "
	if c.OrphanScanner.Interval <= 0 {
		warnings = append(warnings, uncovered+"because orphan.scanner.interval.ms is 0; remove that setting")
	}
	if !c.fencesOrphans() {
		warnings = append(warnings, fmt.Sprintf(uncovered+"unless object.fence.retention.ms is at least %d", minOrphanFence.Milliseconds()))
	}
	return warnings
}

func (w *workerSet) newOrphanScanner() *purger.OrphanScanner {
	c, age := &w.config, purger.OrphanAge
	if bound := c.erasureBound(); bound > 0 {
		age = min(age, bound/4)
	}
	scanner := purger.NewOrphanScanner(c.OrphanScanner, w.plane, w.guarded, w.deps)
	scanner.DeleteOwn(purger.OwnOrphans{Age: age, ClusterID: w.clusterID, MayDelete: w.mayDeleteOrphans})
	return scanner
}

func (s *Server) clusterID() string { return s.node.Status().ClusterID }

// mayDeleteOrphans returns the time since which this cluster's state is known to have every committed object.
func (s *Server) mayDeleteOrphans(ctx context.Context) (sinceMs int64, _ error) {
	if err := s.checkDecidesOnOrphans(ctx); err != nil {
		return 0, err
	}
	if s.highWater == nil || !s.needsHighWater() {
		return 0, s.checkNoCopy(ctx)
	}
	return s.highWater.Advance(ctx)
}

// checkDecidesOnOrphans returns why this cluster's state must not decide which of its objects are needed, or nil.
func (s *Server) checkDecidesOnOrphans(ctx context.Context) error {
	lineage, archives := s.node.Lineage(), s.writesArchive()
	switch {
	case !s.config.fencesOrphans():
		return fmt.Errorf("object.fence.retention.ms is below %d, so a late commit might not be rejected", minOrphanFence.Milliseconds())
	case ops.NotOwner(lineage) != nil:
		return ops.NotOwner(lineage)
	case lineage.Archive == store.ArchiveRestored:
		return errors.New("this restored cluster has not yet looked for the owner of its object store prefix")
	case lineage.Claim > 0 && s.archiver == nil:
		return errors.New("the leader is not configured with the cluster's durable object store")
	case !archives && s.config.erasureBound() == 0:
		return errors.New("without an archive, nothing shows that this state is not an old copy")
	case lineage.Archive == store.ArchiveAbandoned:
		return s.checkNotEnded(ctx)
	case lineage.Archive == store.ArchiveOwned, archives:
		// Invariant: the state must be the newest of its cluster id. One from an old copy of a data directory has that id too,
		// and would take every later object for an orphan. So would a copy that runs beside the original. The check fails for
		// both, and also after a takeover.
		return s.archiver.CheckSoleWriter(ctx)
	}
	return nil
}

func (s *Server) checkNotEnded(ctx context.Context) error {
	by, err := archive.EndedBy(ctx, s.observed, s.clusterID())
	if by != "" {
		return ops.NotOwner(store.Lineage{Archive: store.ArchiveEnded, Other: by})
	}
	return err
}
