package server

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/highwater"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/internal/glue"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/store"
)

// openGlue returns nil if the node has no Glue settings.
func (c *Config) openGlue() (*glue.AWS, error) {
	g := &c.Tables.Glue
	if g.Database == "" {
		return nil, nil
	}
	return glue.NewAWS(context.Background(), glue.Settings{
		Database: g.Database, Region: g.Region, AccountID: g.AccountID, RoleARN: g.RoleARN, Endpoint: g.Endpoint,
		StoreRegion: c.namedStore().S3.Region, Transport: tableoverride.Of(c).GlueTransport,
	})
}

// startGluePublisher also starts the publisher on a node without Glue settings, where it reports the tables that Glue still has. The
// publisher cannot be disabled, because erasures and the table sweeper wait for it.
func (w *workerSet) startGluePublisher() error {
	catalog, err := w.config.openGlue()
	if err != nil {
		return err
	}
	if w.tableStore == nil {
		w.unavailable(gluePublisher, noObjectStore)
		return nil
	}
	config := glue.Config{
		StoreURL: w.tableStore.URL, ReadMetadata: w.tableStore.ReadMetadata, View: w.viewState, ClusterID: w.clusterID, Deps: w.deps,
		ViewCurrent: func(ctx context.Context, fn func(*store.ReadTx) error) error {
			_, err := w.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, fn)
			return err
		},
		Propose: func(ctx context.Context, record *ops.RecordTableGlue) error {
			_, err := w.node.Propose(ctx, record)
			return err
		},
		CheckSoleCopy: func() error {
			if w.knowsOfCopy() {
				return highwater.ErrCopied
			}
			return nil
		},
	}
	if catalog != nil {
		config.Catalog = catalog
		config.Target = catalog.Target()
	}
	publisher := glue.NewPublisher(config)
	w.node.WhileLeading(publisher.Run)
	onRequest(w, gluePublisher, publisher, glueTotals)
	if catalog == nil {
		w.unavailable(gluePublisher, "is off; set table.glue.database on all nodes and restart them")
	}
	return nil
}

func glueTotals(t glue.Totals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "tables_checked", Value: t.Checked}, {Name: "tables_changed", Value: t.Changed}, {Name: "tables_failed", Value: t.Failed},
	}
}
