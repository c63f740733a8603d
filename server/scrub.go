package server

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/scrub"
	"github.com/cpnode/cpnode/internal/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// startScrubber starts the leader's scrub. Its reads bypass the monitor, so that a few objects that cannot be read take no broker out of
// service.
func (w *workerSet) startScrubber() {
	switch {
	case w.objects == nil:
		w.unavailable(scrubber, noObjectStore)
		return
	case w.config.ScrubPeriod <= 0 || !w.config.runs(scrubber):
		w.unavailable(scrubber, "is off; set scrub.period.ms on all nodes and restart them")
		return
	}
	place := walk.Place{Objects: objectstore.Intercept(w.objects, w.countRequest)}
	if w.tableStore != nil {
		place.OwnTables = w.tableStore.Objects
	}
	files := walk.Tables{EachFile: tables.EachSizedFile, CheckFile: tables.CheckFile}
	s := scrub.NewScrubber(scrub.Config{
		Cluster: scrub.Cluster{Plane: w.plane, Place: place, Tables: files},
		Period:  w.config.ScrubPeriod, Notes: w.guarded, ClusterID: w.clusterID, CheckStore: w.checkStoreForScrub, Deps: w.deps,
	})
	w.hooks.Scrub = s.Status
	onLeader(w, scrubber, s, func(status api.ScrubStatus) []api.WorkerTotal {
		return []api.WorkerTotal{{Name: "damaged_objects", Value: status.Damaged}}
	})
}

func (s *Server) checkStoreForScrub(ctx context.Context) error {
	if !ops.OwnsTables(s.node.Lineage()) { // the owner deletes what this cluster's state still refers to
		return errors.New("this cluster does not own its object store prefix, so it does not scrub it")
	}
	return s.ownStore.awaitWritable(ctx)
}
