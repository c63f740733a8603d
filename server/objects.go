package server

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
)

// errComparingStores keeps a node from serving before it knows that its object store is that of the others.
var errComparingStores = errors.New("this node is comparing its object store with the other nodes' store")

func (h *host) openObjects() (err error) {
	if given := h.config.Objects; given != nil {
		h.objects = objectstore.NewLazy(func(context.Context) (objectstore.Store, error) { return given, nil })
		return nil
	}
	if h.objects, err = h.config.LazyObjectStore(); h.objects != nil {
		h.onClose(h.objects.Close)
	}
	return err
}

// watchObjects starts the monitor, and puts it and the check of ownership in front of the store.
func (s *Server) watchObjects() error {
	if !s.config.durableStore() {
		storehealth.RegisterFailing(s.node, s.registry)
		s.background(s.reportMissingStore)
	}
	if s.objects == nil {
		return nil
	}
	if s.config.durableStore() && !s.config.PrivateObjects {
		s.monitor = storehealth.NewMonitor(s.node, s.monitorConfig(s.plane))
		s.background(func(ctx context.Context) { s.monitor.RespondToRollCalls(ctx, s.node) })
	}
	if s.config.durableStore() {
		s.ownStore = newOwnStore()
		s.background(s.checkOwnStore)
	}
	s.guardObjects(s.node)
	return nil
}

func (h *host) monitorConfig(plane storehealth.Plane) storehealth.Config {
	return storehealth.Config{
		Objects: h.objects, Plane: plane, Interval: h.config.StoreProbeInterval, Logger: h.logger, Registerer: h.registry,
		Metered: objectstore.Intercept(h.objects, h.countRequest),
	}
}

// ReachedObjectStore reports whether the object store has worked since the start, and no kind of request fails now. It is true
// for a store that is not probed, such as one in memory, and without a store.
func (s *Server) ReachedObjectStore() bool {
	if s.monitor == nil {
		return true
	}
	worked := s.monitor.HasWorked() // one accepted request is enough for that
	problem := s.node.StoreReport().Problem
	return worked && (problem == "" || problem == objectstore.HazardsOf(s.objects).Expiration)
}

// guardObjects runs the monitor, if there is one, and keeps a cluster that does not own its prefix from changing it.
func (h *host) guardObjects(member storehealth.Member) {
	h.observed = objectstore.Intercept(h.objects, h.countRequest)
	if h.monitor != nil {
		h.observed = objectstore.Intercept(h.observed, h.monitor.Observe)
		h.background(h.monitor.Run)
	}
	h.guarded = objectstore.Intercept(h.observed, func(ctx context.Context, kind objectstore.Request, do func() error) error {
		if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
			if err := ops.NotOwner(member.Lineage()); err != nil {
				return err
			}
			if err := h.ownStore.awaitWritable(ctx); err != nil {
				return err
			}
		}
		return do()
	})
}

// missingStore is the report of a node without a durable store, which is a problem once its cluster has one.
func (s *Server) missingStore() raftnode.StoreReport {
	switch lineage := s.node.Lineage(); {
	case lineage.Claim > 0 && s.objects != nil:
		return raftnode.StoreReport{
			Mismatch: true, Problem: "this node keeps objects in memory, but its cluster has a durable object store: " +
				"give all nodes the same object.store.* settings, and restart this one",
		}
	case lineage.Archive == store.ArchiveOwned && s.node.LeaderID() == s.config.Node.NodeID:
		return raftnode.StoreReport{
			Problem: "the leader has no object store, so nothing is archived: give it the object.store.* settings of the other nodes, " +
				"and restart it",
		}
	}
	return raftnode.StoreReport{}
}

func (s *Server) reportMissingStore(ctx context.Context) {
	for sleep.For(ctx, withdrawInterval) == nil {
		if report := s.missingStore(); report != s.node.StoreReport() {
			s.node.SetStoreReport(report)
			if report.Problem != "" {
				s.logger.Error("the object store is misconfigured", "reason", report.Problem)
			}
		}
	}
}

// stepDownOnMismatch hands leadership on while this node has the wrong store: the leader archives and deletes.
func (s *Server) stepDownOnMismatch(ctx context.Context) {
	for sleep.For(ctx, withdrawInterval) == nil {
		if s.node.StoreReport().Mismatch && s.node.Transfer(ctx, "") != nil {
			sleep.For(ctx, s.config.StoreProbeInterval)
		}
	}
}
