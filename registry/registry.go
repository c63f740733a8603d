package registry

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/rest"
	"github.com/cpnode/cpnode/registry/internal/subjects"
	"github.com/cpnode/cpnode/store"
)

// Topic holds the schemas. The first change creates it.
const Topic = journal.Topic

// Plane is what a registry needs of the control plane. *api.Embedded and *api.Remote implement it.
type Plane interface {
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	RecordSchemaID(context.Context, *ops.RecordSchemaIDRequest, ...api.Option) (*ops.RecordSchemaIDResponse, error)
	Guard() *access.Guard
}

// Config configures a Registry. Logger and Registerer are optional.
type Config struct {
	Plane Plane
	// Lineage tells of restores, after which the registry skips the ids that may have been lost.
	Lineage func() store.Lineage
	// Dial opens a Kafka connection that needs no login and is never redirected, as broker.Broker.Dial does.
	Dial       func() (net.Conn, error)
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Registry is one broker's schema registry. Its methods are safe for concurrent use.
type Registry struct {
	journal *journal.Journal
	api     *rest.API

	schemaSetting //nolint:unused // package schemaid calls its methods
}

// schemaSetting lets package server hand the validation of schema ids to a broker.
type schemaSetting = schemaid.Setting //nolint:unused // as for its field

var _ api.GuardedService = (*Registry)(nil)

// New returns a registry, which reads the topic when it is first used or run.
func New(c Config) *Registry {
	logger := cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	j := journal.New(journal.Config{Plane: c.Plane, Lineage: c.Lineage, Dial: c.Dial, Logger: logger, Registerer: c.Registerer})
	r := &Registry{journal: j, api: rest.New(j, c.Plane.Guard(), logger, c.Registerer)}
	schemaid.Set(r, subjects.New(j))
	return r
}

// Handler returns the REST API for a caller who is already authenticated and must not be nil. Each request is authorized by
// that caller's ACLs. The handler is cheap to make, and needs no listener: code in this process may call it directly.
func (r *Registry) Handler(caller *access.Identity) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) { r.api.Serve(w, request, caller) })
}

// WriteError responds with an error in the form of the REST API.
func (r *Registry) WriteError(w http.ResponseWriter, err error) { r.api.WriteError(w, err) }

const (
	// followInterval is how long a schema that another broker has deleted permanently can still be read by its id.
	followInterval = 2 * time.Second
	// followTimeout keeps a call that hangs from holding up requests. The next sync goes on from where this one ended.
	followTimeout = 10 * time.Second
)

// Run follows the topic until ctx ends, so that requests seldom have to wait for records.
func (r *Registry) Run(ctx context.Context) {
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, followTimeout)
		// A request that needs either step reports the same error. The second is for ids that a migration or an earlier release wrote.
		if view, err := r.journal.Sync(bounded); err == nil {
			_ = r.journal.RecordIDs(bounded, view)
		}
		cancel()
		sleep.For(ctx, followInterval)
	}
}
