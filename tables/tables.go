// Package tables keeps topics as Iceberg tables. Each broker has a [Converter], the leader has a [Sweeper], and each node serves the
// [Catalog]. See DESIGN.md.
package tables

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

const (
	// Namespace has all tables.
	Namespace = "kafka"
	// DefaultPrefix is the folder of the tables within the cluster's prefix. No release takes an object below the archive's prefix for
	// an orphan.
	DefaultPrefix = ops.ArchivePrefix + "tables"
	// SnapshotRetention is how long a snapshot can be queried, and how long a query may take.
	SnapshotRetention = 24 * time.Hour
)

// Plane is what tables need of the control plane. *api.Embedded and *api.Remote implement it.
type Plane interface {
	FeatureLevel() uint64
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error)
	DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error)
	GetTableErasures(context.Context, *ops.GetTableErasuresRequest, ...api.Option) (*ops.GetTableErasuresResponse, error)
	CommitTable(context.Context, *ops.CommitTableRequest, ...api.Option) (*ops.CommitTableResponse, error)
	ReportTable(context.Context, *ops.ReportTableRequest, ...api.Option) (*ops.ReportTableResponse, error)
}

// list returns no tables below the feature level at which all nodes know the request.
func list(ctx context.Context, plane Plane) (*ops.ListTablesResponse, error) {
	if plane.FeatureLevel() < ops.TablesLevel {
		return &ops.ListTablesResponse{}, nil
	}
	return plane.ListTables(ctx, &ops.ListTablesRequest{}, api.Stale())
}

func isDropped(t *ops.TableInfo) bool { return t.PurgeAt != 0 }

func isKeyed(t *ops.TableInfo) bool {
	return topicconfig.TableMode.Of(t.Config) == topicconfig.ModeUpsert
}

// maxLagOf takes the default of this process, or 0 for that of the config.
func maxLagOf(t *ops.TableInfo, ownDefault time.Duration) time.Duration {
	ms, isSet := topicconfig.TableMaxLagMs.Lookup(t.Config)
	if !isSet && ownDefault > 0 {
		return ownDefault
	}
	return time.Duration(ms) * time.Millisecond
}

// Backlog is what a table lacks of its topic.
type Backlog struct {
	Records, Bytes int64
	// Since is when the oldest of those records was appended, or zero if there are none.
	Since time.Time
}

// BacklogOf sums up the partitions of a table.
func BacklogOf(t *ops.DescribeTableResponse) (b Backlog) {
	for _, p := range t.Partitions {
		b.Records += p.EndOffset - p.Offset
		b.Bytes += p.PendingBytes
		if since := time.UnixMilli(p.PendingSince); p.PendingSince != 0 && (b.Since.IsZero() || since.Before(b.Since)) {
			b.Since = since
		}
	}
	return b
}

// Age returns how long the oldest record has waited.
func (b Backlog) Age(now time.Time) time.Duration {
	if b.Since.IsZero() {
		return 0
	}
	return max(now.Sub(b.Since), 0)
}
