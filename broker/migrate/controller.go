// Package migrate is the raft leader's part of a migration from another Kafka cluster. Brokers copy the records; the
// [Controller] creates the copies, follows configs and groups, and runs switches and reverts.
//
// A command only writes what is wanted into the state. Jobs that are derived from the state carry it out, so a new leader
// continues where the last one stopped. DESIGN.md explains the fence.
package migrate

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/copies"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Config connects a Controller to its node. Logger and Registerer may be nil.
type Config struct {
	// SourceFile is migration.source.file. Without it, only Status and a forced Finish work.
	SourceFile string
	// Objects is nil on a node without an object store, which migrates nothing.
	Objects objectstore.Store

	ClusterID func() string
	Lineage   func() store.Lineage
	// Now is the clock that stamps log entries.
	Now func() time.Time
	// Archived reports whether the archive holds the log entry at an index, or the cluster has no archive.
	Archived func(index uint64) bool
	// CheckGroupConfig returns why the node's broker would reject a change of a group's config. It may be nil.
	CheckGroupConfig func(current, set map[string]string) error

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Controller is safe for concurrent use.
type Controller struct {
	config Config
	plane  *api.Embedded
	source *source.Source
	groups *groupcopy.Copier
	logger *slog.Logger
	lines  lograte.Lines

	copies copies.Set // as the watch has them, while Run runs
	view   view

	// starting is held for a whole Start, because a repeated start must find the copies of the first. Like the next two, it guards
	// no field, and is taken before the locks of copies and view.
	starting sync.Mutex
	// fencing orders this leader's requests that set or lift fences, each with the read of the state that justifies it.
	fencing sync.Mutex
	// sealing makes a cancellation come before all seals of a switch, or after them.
	sealing sync.Mutex
}

var _ api.Migrator = (*Controller)(nil)

// New starts nothing, and does not contact the source.
func New(plane *api.Embedded, config Config) *Controller {
	logger := cmp.Or(config.Logger, slog.New(slog.DiscardHandler)).With("worker", "migration")
	c := &Controller{config: config, plane: plane, logger: logger, lines: lograte.Lines{For: time.Minute}}
	c.source = source.New(config.SourceFile, logger)
	c.groups = groupcopy.New(plane, c.source)
	if config.SourceFile != "" && config.Registerer != nil {
		config.Registerer.MustRegister(collector{c})
	}
	return c
}

// Close closes the connections to the source.
func (c *Controller) Close() { c.source.Close() }

// Run carries migrations forward until ctx ends. Only the raft leader calls it.
func (c *Controller) Run(ctx context.Context) {
	if c.config.SourceFile == "" {
		return
	}
	c.view.begin()
	var running sync.WaitGroup
	running.Go(func() { c.watch(ctx) })
	c.schedule(ctx)
	running.Wait()
	c.copies.Apply(&ops.WatchEvent{Kind: ops.WatchReset})
}

func (c *Controller) watch(ctx context.Context) {
	for ; ctx.Err() == nil; sleep.For(ctx, time.Second) {
		for event, err := range c.plane.Watch(ctx, 0) {
			if err != nil {
				break
			}
			c.copies.Apply(&event)
		}
	}
}

// enabled returns why this cluster does not contact a source.
func (c *Controller) enabled() error {
	switch {
	case c.config.SourceFile == "":
		return invalid("the leader has no migration.source.file: set it on every node and broker, and restart them")
	case c.config.Objects == nil:
		return invalid("the leader has no object store: set object.store.type on all nodes, and restart them")
	}
	return ops.NotOwner(c.config.Lineage()) // a restore drill must not fence production
}

func invalid(format string, args ...any) error {
	return ops.Errorf(ops.InvalidRequest, format, args...)
}
