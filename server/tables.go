package server

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// tablePlane is the control plane of a node or of a broker.
type tablePlane interface {
	tables.Plane
	registry.Plane
	storehealth.StatusReader
}

// openTableStore sets h.tableStore, unless engines could not read one. Its requests bypass the monitor: a policy that denies the
// tables' folder must not take brokers out of service.
func (h *host) openTableStore(lineage func() store.Lineage) error {
	c := &h.config
	url := c.tableStoreURL()
	if url == "" {
		return nil
	}
	var objects objectstore.Store
	if c.Tables.StoreURL == "" {
		objects = objectstore.WithPrefix(h.objects, tables.DefaultPrefix+"/")
	} else {
		lazy, err := c.LazyTableStore()
		if err != nil {
			return err
		}
		h.onClose(lazy.Close)
		objects = lazy
	}
	guarded := objectstore.Intercept(objects, func(ctx context.Context, kind objectstore.Request, do func() error) error {
		if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
			if err := h.checkTablesWritable(lineage()); err != nil {
				return err
			}
		}
		return h.countRequest(ctx, kind, do)
	})
	h.tableStore = &tables.Store{Objects: guarded, URL: url}
	return nil
}

func (h *host) checkTablesWritable(lineage store.Lineage) error {
	if !ops.OwnsTables(lineage) {
		return errors.New("this cluster does not own its object store prefix")
	}
	if h.monitor != nil && h.config.Tables.StoreURL == "" { // the tables lie behind the same endpoint as the records
		return h.monitor.CheckShared()
	}
	return nil
}

func (h *host) snapshotRetention() time.Duration {
	return cmp.Or(faultSnapshotRetention(), tableoverride.Of(&h.config).SnapshotRetention, tables.SnapshotRetention)
}

// startConverter runs this broker's share of the tables. It comes after startKafka, so that it stops before the broker that it reads from.
func (h *host) startConverter(plane tablePlane, name string, clusterID func() string, lineage func() store.Lineage) error {
	if h.tableStore == nil || len(h.listeners.kafka) == 0 || h.config.Tables.DisableConversion {
		return nil
	}
	other, err := h.config.Tables.openRegistryClient()
	if err != nil {
		return err
	}
	openRegistry := func() (_ *serde.Client, isOwn bool) {
		if other != nil {
			return other, false
		}
		// A broker without the registry's listener can read the schemas all the same.
		own := h.schemas
		if own == nil {
			own = registry.New(registry.Config{Plane: plane, Lineage: lineage, Dial: h.dialKafka, Logger: h.logger})
		}
		return serde.ForHandler(own.Handler(&access.Identity{Kind: access.Node})), true
	}
	guard := &tableStoreGuard{nodes: plane, wasHeard: func() bool { return h.health.WasHeard() }}
	h.onceReady(tables.NewConverter(tables.Config{
		Plane: convertersOnly{plane, h.health.Converts},
		Store: *h.tableStore, Broker: name, Dial: h.dialForTables, ClusterID: clusterID, Lineage: lineage, Registry: openRegistry,
		DefaultMaxLag: h.config.Kafka.TableMaxLag, SnapshotRetention: h.snapshotRetention(), Logger: h.logger, Registerer: h.registry,
		CheckStore: guard.check, Produced: h.produceRequests, WideningFiles: tableoverride.Of(&h.config).WideningFiles,
		RewriteFiles: tableoverride.Of(&h.config).RewriteFiles,
	}).Run)
	return nil
}

// convertersOnly hides the brokers that have table.conversion.enable=false from a converter, so that no table waits for one of them.
type convertersOnly struct {
	tablePlane
	converts func(broker string) bool
}

func (p convertersOnly) ListTables(ctx context.Context, r *ops.ListTablesRequest, options ...api.Option) (*ops.ListTablesResponse, error) {
	listed, err := p.tablePlane.ListTables(ctx, r, options...)
	if err == nil {
		listed.Brokers = slices.DeleteFunc(listed.Brokers, func(broker string) bool { return !p.converts(broker) })
	}
	return listed, err
}

func (h *host) dialForTables() (net.Conn, error) {
	kafka := h.kafka.Load()
	if kafka == nil {
		return nil, errNotRegistered
	}
	return kafka.DialForTables(), nil
}

func (h *host) produceRequests() (count uint64) {
	if kafka := h.kafka.Load(); kafka != nil {
		count, _ = kafka.ProduceLatency()
	}
	return count
}

func (s *Server) openTables() error { return s.openTableStore(s.node.Lineage) }
func (b *Broker) openTables() error { return b.openTableStore(b.plane.Lineage) }

func (s *Server) startTables() error {
	return s.startConverter(s.plane, cmp.Or(s.config.Kafka.NodeID, s.config.Node.NodeID), s.clusterID, s.node.Lineage)
}

func (b *Broker) startTables() error {
	return b.startConverter(b.plane, b.name, b.plane.ClusterID, b.plane.Lineage)
}

// startTableWorkers starts what the leader does for tables.
func (w *workerSet) startTableWorkers() {
	if w.tableStore == nil {
		w.unavailable(tableSweeper, noObjectStore)
		return
	}
	w.node.WhileLeading(tables.NewGauges(w.plane, w.config.Kafka.TableMaxLag, w.deps).Run)
	w.node.WhileLeading(w.watchConverters)
	onLeader(w, tableSweeper, tables.NewSweeper(tables.SweeperConfig{
		Plane: w.sweeperPlane(), Store: *w.tableStore, View: w.viewState, Horizon: w.tableHorizon, ClusterID: w.clusterID,
		SnapshotRetention: w.snapshotRetention(), Deps: w.deps,
		Propose: func(ctx context.Context, update *ops.AdvanceTableMark) error {
			_, err := w.node.Propose(ctx, update)
			return err
		},
	}), sweepTotals)
}

// tableHorizon applies the safeguards that package purger lists to the files of tables.
func (s *Server) tableHorizon(ctx context.Context, keep time.Duration) (tables.Horizon, error) {
	if err := s.checkNoCopy(ctx); err != nil {
		return tables.Horizon{}, err
	}
	now := s.node.Now()
	horizon := tables.Horizon{Before: s.node.MarkedBefore(now.Add(-max(keep, s.window())).UnixMilli()), Floor: math.MaxUint64}
	var lineage store.Lineage
	_, err := s.node.View(ctx, raftnode.ReadOptions{}, func(tx *store.ReadTx) error {
		holds, err := tx.Holds()
		horizon.Before = holds.Limit(horizon.Before, now.UnixMilli())
		if err == nil {
			lineage, err = tx.Lineage()
		}
		return err
	})
	if err != nil || lineage.Archive != store.ArchiveOwned {
		return horizon, err
	}
	if s.archiver == nil {
		return horizon, errors.New("the leader is not configured with the cluster's durable object store")
	}
	horizon.Floor = lineage.Floor
	// A store of their own may still be in use by the original of a cluster that was restored into a copy of its bucket.
	horizon.Inherits = lineage.Inherits && s.config.Tables.StoreURL == ""
	return horizon, s.archiver.CheckSoleWriter(ctx)
}

func sweepTotals(t tables.SweepTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "tables_checked", Value: t.Checked}, {Name: "files_damaged", Value: t.Damaged}, {Name: "files_deleted", Value: t.Deleted},
	}
}
