package broker

import (
	"context"
	"log/slog"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/optional"
	"github.com/cpnode/cpnode/ops"
)

// planeAdapter makes a fullPlane of any ControlPlane. The embedded interfaces are nil where planeFeatures is false.
type planeAdapter struct {
	ControlPlane
	TransactionPlane
	QuotaPlane
	Accounts
	InlinePlane
	quorumPlane
	groupConfigPlane
	migrationPlane
	sharePlane
	Trash

	// These are nil where the method of the same name falls back.
	guarded  Guarded
	level    interface{ FeatureLevel() uint64 }
	settings interface{ Settings() ops.Settings }
	epoch    interface{ LeaderEpoch() int32 }
	readOnly interface{ ReadOnly() error }
}

// adaptPlane is the one place where a broker asks what its control plane can do. It logs what is missing, because a
// wrapper that embeds the interface ControlPlane hides all other methods without an error from the compiler.
func adaptPlane(plane ControlPlane, logger *slog.Logger) (fullPlane, planeFeatures) {
	a := &planeAdapter{ControlPlane: plane}
	check := optional.NewCheck(plane)
	var has planeFeatures
	a.guarded, _ = optional.As[Guarded](check, "authentication and authorization (broker.Guarded)")
	a.Accounts, has.accounts = optional.As[Accounts](check, "managing users and ACLs (broker.Accounts)")
	a.TransactionPlane, has.transactions = optional.As[TransactionPlane](check, "transactions (broker.TransactionPlane)")
	a.QuotaPlane, has.quotas = optional.As[QuotaPlane](check, "client quotas (broker.QuotaPlane)")
	a.InlinePlane, has.inline = optional.As[InlinePlane](check, "inline records (broker.InlinePlane)")
	a.Trash, _ = optional.As[Trash](check, "undeleting topics (broker.Trash)")
	_, _ = optional.As[group.ConsumerPlane](check, "the consumer group protocol (group.ConsumerPlane)") // group.New decides
	a.groupConfigPlane, has.groupConfigs = optional.As[groupConfigPlane](check, "group configs (ListGroupConfigs, PutGroupConfig)")
	a.migrationPlane, has.migration = optional.As[migrationPlane](check,
		"migration (CommitCopy, CopyOffsets, UpdateMigration, FindTopics)")
	a.sharePlane, has.shares = optional.As[sharePlane](check, "share groups (ClaimSharePartitions and the other Share methods)")
	a.quorumPlane, has.quorum = optional.As[quorumPlane](check, "describing the quorum (ClusterStatus)")
	a.level, _ = optional.As[interface{ FeatureLevel() uint64 }](check, "whatever requires a feature level (FeatureLevel)")
	a.settings, _ = optional.As[interface{ Settings() ops.Settings }](check, "configured limits and topic defaults (Settings)")
	a.epoch, _ = optional.As[interface{ LeaderEpoch() int32 }](check, "leader epochs after a restore (LeaderEpoch)")
	a.readOnly, _ = optional.As[interface{ ReadOnly() error }](check,
		"early rejection of writes to a read-only cluster (ReadOnly)")

	if has.logFollower, _ = plane.(read.LogFollower); has.logFollower == nil {
		has.logWatcher, _ = optional.As[read.LogWatcher](check, "waking fetches by partition (WatchLogs or FollowLogs)")
	}
	if remote, ok := plane.(interface{ Stateless() bool }); ok && remote.Stateless() {
		has.stateless = true
		has.topicFinder, _ = optional.As[cluster.TopicFinder](check, "looking up many topics at once (FindTopics)")
	}
	check.Report(logger, "kafka: the control plane is missing methods, so these features are disabled; a wrapper keeps them by embedding "+
		"*api.Embedded or *api.Remote")
	return a, has
}

// Guard falls back to nil: every client may do everything.
func (a *planeAdapter) Guard() *access.Guard {
	if a.guarded == nil {
		return nil
	}
	return a.guarded.Guard()
}

// FeatureLevel falls back to 0, which is below every level.
func (a *planeAdapter) FeatureLevel() uint64 {
	if a.level == nil {
		return 0
	}
	return a.level.FeatureLevel()
}

// Settings falls back to the zero value, which stands for the default limits and no topic defaults.
func (a *planeAdapter) Settings() ops.Settings {
	if a.settings == nil {
		return ops.Settings{}
	}
	return a.settings.Settings()
}

// LeaderEpoch falls back to the epoch of a cluster that was never restored.
func (a *planeAdapter) LeaderEpoch() int32 {
	if a.epoch == nil {
		return 0
	}
	return a.epoch.LeaderEpoch()
}

// ReadOnly falls back to nil: the commit is rejected instead.
func (a *planeAdapter) ReadOnly() error {
	if a.readOnly == nil {
		return nil
	}
	return a.readOnly.ReadOnly()
}

// TrashTopics falls back to the response of a cluster that has no trash yet.
func (a *planeAdapter) TrashTopics(ctx context.Context, r *ops.TrashTopicsRequest, opts ...api.Option) (*ops.TrashTopicsResponse, error) {
	if a.Trash == nil {
		return nil, ops.Errorf(ops.UnsupportedFeatureLevel, "this broker's control plane has no trash")
	}
	return a.Trash.TrashTopics(ctx, r, opts...)
}
