// Package migration is what every broker does for the topics that are being migrated from another Kafka cluster, the source. The
// topic in this cluster is called a copy. Until a copy is sealed, the source assigns its offsets.
//
// Handlers call only the [Service]:
//
//	produce.go        forwards the writes to an unsealed copy to the source
//	offset_lookup.go  asks the source where the logs of unsealed copies end
//	admission.go      has the members and commits of a group wait until the group can move here
//	groups.go         decides whether a group can move, and moves it
//	offset_fetch.go   refreshes a group's committed offsets before OffsetFetch returns them
//
// The packages below this one do the work:
//
//	source     the Kafka client of the source
//	copies     the topics whose migration is not finished
//	copier     copies records
//	groupcopy  copies the offsets of groups
//	upstream   forwards record batches and offset lookups to the source
//
// The Raft leader's controller, which takes a copy from one state to the next, is the public package broker/migrate.
package migration

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/migration/copier"
	"github.com/cpnode/cpnode/broker/internal/migration/copies"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/migration/upstream"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is what a Service needs of the control plane.
type Plane interface {
	copier.Plane
	groupcopy.Plane
	upstream.Plane
	copies.TopicLister
	DescribeGroups(context.Context, *ops.DescribeGroupsRequest, ...api.Option) (*ops.DescribeGroupsResponse, error)
	GetOffsets(context.Context, *ops.GetOffsetsRequest, ...api.Option) (*ops.GetOffsetsResponse, error)
	LeaderEpoch() int32
	ReadOnly() error
}

// Config configures a Service.
type Config struct {
	// SourceFile is the client.properties of the source. If it is empty, this broker cannot reach one.
	SourceFile string
	// Network is the one on which the source is dialed.
	Network hostnet.Network
	// Stateless is true on a broker without disks, whose watch does not begin with all topics.
	Stateless bool
	// Limits returns what the control plane accepts in one request.
	Limits func() ops.Limits

	Brokers *cluster.Registry
	Topics  *cluster.Topics
	Reader  *read.Reader
	// Upload, CommitInterval and BytesPerSecond are those of copier.Config.
	Upload         func(ctx context.Context, content []byte, atTail bool) (key string, err error)
	CommitInterval time.Duration
	BytesPerSecond int64

	Logger     *slog.Logger          // it must limit repeated lines
	Registerer prometheus.Registerer // may be nil
}

// Service is one broker's part in migrations. It is safe for concurrent use, and has no lock of its own.
type Service struct {
	plane       Plane
	config      Config
	source      *source.Source // nil without Config.SourceFile
	copies      copies.Set
	copier      *copier.Copier
	groupCopier *groupcopy.Copier
	upstream    *upstream.Forwarder
	groupMoves  singleflight.Group // lets equal arrivals of a group share one attempt to move it
	workersSeen sightings          // of the groups that read no topics
}

// New returns a service. It does not dial the source before a copy needs it.
func New(plane Plane, config Config) *Service {
	s := &Service{plane: plane, config: config}
	if config.SourceFile != "" {
		s.source = source.NewOn(config.Network, config.SourceFile, config.Logger)
	}
	s.groupCopier = groupcopy.New(plane, s.source)
	s.upstream = upstream.New(plane, upstream.Config{
		Source:     s.source,
		Topic:      s.topicByID,
		MaxItems:   config.Limits().Items,
		Logger:     config.Logger,
		Registerer: config.Registerer,
	})
	s.copier = copier.New(plane, copier.Config{
		Source:         s.source,
		Copies:         &s.copies,
		Leaders:        s.copyingBrokers,
		Self:           config.Brokers.Self,
		Upload:         config.Upload,
		CommitInterval: config.CommitInterval,
		BytesPerSecond: config.BytesPerSecond,
		Limits:         config.Limits(),
		Logger:         config.Logger,
		Registerer:     config.Registerer,
	})
	return s
}

// Run copies this broker's share of the records until ctx ends. Without a source it returns at once.
func (s *Service) Run(ctx context.Context) {
	if s.source != nil {
		s.copier.Run(ctx)
	}
}

// Apply takes an event of the control plane's watch. After an error the caller must restart the watch.
func (s *Service) Apply(ctx context.Context, event *ops.WatchEvent) error {
	s.copies.Apply(event)
	if event.Kind == ops.WatchReset && s.config.Stateless && s.source != nil {
		return s.copies.Load(ctx, s.plane)
	}
	return nil
}

// Close disconnects from the source. Call it when Run has returned and no request is in progress.
func (s *Service) Close() {
	if s.source != nil {
		s.source.Close()
	}
}

// topicByID returns nil if the topic does not exist or the lookup fails.
func (s *Service) topicByID(ctx context.Context, id store.TopicID) *ops.TopicInfo {
	topic, _ := s.config.Topics.Find(ctx, "", id, 0)
	return topic
}

// copyingBrokers returns the brokers that share the copying of records, or nil while this one must not copy.
func (s *Service) copyingBrokers(ctx context.Context) cluster.Leaders {
	if !s.config.Brokers.InService() || !s.mayUseSource() {
		return nil
	}
	return s.config.Brokers.Leaders(ctx)
}

// mayUseSource is false in a read-only cluster, such as that of a restore drill, which must not touch production.
func (s *Service) mayUseSource() bool { return s.plane.ReadOnly() == nil }

// hasMigrations reports whether this broker knows of a migration, or is configured for one.
func (s *Service) hasMigrations() bool { return s.source != nil || s.copies.Any() }

// mayMissCopies reports whether s.copies may be incomplete. A broker without disks lists the topics only if it has a source.
func (s *Service) mayMissCopies() bool { return s.source == nil && s.config.Stateless }
