package server

import (
	"context"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/migrate"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
)

// startMigrator starts nothing without migration.source.file; the controller then only responds to requests.
func (w *workerSet) startMigrator() {
	controller := migrate.New(w.plane, migrate.Config{
		SourceFile: w.config.Kafka.MigrationSourceFile,
		Objects:    w.guarded,
		ClusterID:  func() string { return w.node.Status().ClusterID },
		Lineage:    w.node.Lineage,
		Now:        w.node.Now,
		Archived:   w.archived,
		Logger:     w.logger,
		Registerer: w.registry,

		CheckGroupConfig: w.config.Kafka.CheckGroupConfig,
	})
	w.hooks.Migrator = controller
	if w.config.Kafka.MigrationSourceFile == "" {
		return
	}
	w.node.WhileLeading(func(ctx context.Context) {
		if w.waitReady(ctx) == nil { // until then, a restored cluster may not know that another one owns its bucket
			controller.Run(ctx)
		}
	})
	w.onClose(func() error {
		controller.Close()
		return nil
	})
}

// archived reports whether the archive, if the cluster has or is about to have one, holds the log entry at index.
func (s *Server) archived(index uint64) bool {
	if !s.config.archives() || s.node.Lineage().Archive == store.ArchiveAbandoned {
		return true
	}
	return s.archiver.Status().Index >= index
}

// probeSource returns the source of this process's reports on migration.source.file, which are nil without one.
func (h *host) probeSource(member storehealth.Member) func() *console.Source {
	if h.config.Kafka.MigrationSourceFile == "" {
		return func() *console.Source { return nil }
	}
	probe := migrate.NewProbe(h.config.Kafka.MigrationSourceFile, member.Lineage, h.registry)
	h.onceReady(probe.Run)
	return probe.Report
}
