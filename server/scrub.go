package server

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// startRepairer starts the leader's list of missing and corrupt objects, their repair, and the scrub.
func (w *workerSet) startRepairer() {
	switch {
	case w.objects == nil:
		w.unavailable(repairer, noObjectStore)
		w.unavailable(scrubber, noObjectStore)
		return
	case !w.config.runs(repairer):
		w.unavailable(scrubber, "needs the repairer, which is disabled by the program that embeds this node")
		return
	}
	r := scrub.NewRepairer(w.repairerConfig())
	w.hooks.Objects = &api.ObjectHooks{Status: r.Status, Report: r.Report, LookUpCopy: r.LookUpCopy}
	onLeader(w, repairer, r, func(status api.ObjectsStatus) []api.WorkerTotal {
		return []api.WorkerTotal{{Name: "lost_objects", Value: int64(len(status.Lost))}}
	})
	if w.config.ScrubPeriod <= 0 || !w.config.runs(scrubber) {
		w.unavailable(scrubber, "is off; set scrub.period.ms on all nodes and restart them")
		return
	}
	s := scrub.NewScrubber(r, w.config.ScrubPeriod)
	w.hooks.Scrub = s.Status
	onLeader(w, scrubber, s, func(status api.ScrubStatus) []api.WorkerTotal {
		return []api.WorkerTotal{{Name: "damaged_objects", Value: status.Damaged}}
	})
}

// repairerConfig lets reads bypass the monitor, so that a few unreadable objects take no broker out of service.
func (w *workerSet) repairerConfig() scrub.RepairerConfig {
	place := walk.Place{Objects: objectstore.Intercept(w.objects, w.countRequest), AcceptsAnyWitness: true}
	if w.tableStore != nil {
		place.OwnTables = w.tableStore.Objects
	}
	files := walk.Tables{EachFile: tables.EachSizedFile, CheckFile: tables.CheckFile}
	return scrub.RepairerConfig{
		Plane: w.plane, Place: place, Tables: files,
		Target: walk.Place{Objects: w.guarded, OwnTables: place.OwnTables},
		Copy:   w.config.RepairCopy,

		ClusterID:    w.clusterID,
		FindObject:   w.findObject,
		MayBeDeleted: w.cleanup.mayHaveDeleted,
		OwnsPrefix:   func() bool { return ops.OwnsTables(w.node.Lineage()) },
		CheckStore:   w.checkStoreForRepairs,

		OnRepair:           func(d api.Damage) { w.auditOwnChange("repair-object", d.String()) },
		OnTableFilesIntact: w.checkTablesAfterRepairs(),
		Deps:               w.deps,
	}
}

func (s *Server) findObject(ctx context.Context, key string) (n walk.Need, isKnown bool, _ error) {
	_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) error {
		f, found, err := tx.FileByKey(key)
		n = walk.Need{Key: key, Size: f.Size, FileID: f.ID}
		isKnown = found
		return err
	})
	return n, isKnown, err
}

func (s *Server) checkStoreForRepairs(ctx context.Context) error {
	if err := s.ownStore.awaitWritable(ctx); err != nil || s.monitor == nil {
		return err
	}
	return s.monitor.CheckShared()
}

// checkTablesAfterRepairs returns a function that makes the table sweeper check the tables in the background. That clears repaired files
// from the descriptions of their tables, which would otherwise take up to a day.
func (w *workerSet) checkTablesAfterRepairs() (requestCheck func()) {
	due := make(chan struct{}, 1)
	if sweep := w.hooks.RunOnce[tableSweeper]; sweep != nil {
		w.leadUntilClose(func(ctx context.Context) {
			for wake.Wait(ctx, due) == nil {
				_, _ = sweep(ctx) // the sweeper counts its failures, and checks the tables again at their usual interval
			}
		})
	}
	return func() { wake.One(due) }
}
