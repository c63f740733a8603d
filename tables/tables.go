// Package tables maintains Kafka topics as Iceberg tables. Each broker runs a [Converter], the leader runs a [Sweeper], and each node
// serves the [Catalog]. DESIGN.md has the details. The package uses these terms:
//
//   - The state is the control plane's Raft-replicated metadata. A table's version in the state counts the table's commits.
//   - A follower is one broker's worker for one table. Each step runs at most one task, such as a round or a pass.
//   - A round converts a table's new records to data files, and commits the files.
//   - A shared read fetches the new records of several small tables together. A share is one table's part of the fetched records.
//   - An upsert table, also called keyed, keeps only the latest row for each key. The struct column _kafka holds a record's metadata.
//   - A pass is one bounded step of maintenance, of a rewrite or of an erasure, with at most one commit.
//   - A field is split if its values are stored in several columns. A rewrite joins the columns.
//   - An erasure removes the rows with given keys or values, also from earlier snapshots.
//   - A missed row is a row that is missing or incomplete. The ledger counts the missed rows.
//   - A rewind resets a table to an earlier version after the files of a commit were lost.
//   - The mark is the table version up to which the Sweeper will next delete unreferenced files.
//   - Damage, as in iceberg.Damage and a table's Damage field, means missing or corrupt files.
//   - A table's backlog is the topic's records that are not yet in the table. The maximum lag (table.max.lag.ms) bounds their wait.
//   - A table's folder is the table's directory in the object store. A follower's f.table is the loaded Iceberg metadata.
package tables

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

const (
	// Namespace is the Iceberg namespace of all tables.
	Namespace = "kafka"
	// DefaultPrefix is the prefix of the tables within the cluster's prefix. DefaultPrefix is inside the archive's prefix, where no release
	// treats an object as orphaned.
	DefaultPrefix = ops.ArchivePrefix + "tables"
	// SnapshotRetention is how long a snapshot can be queried, and how long a query may take.
	SnapshotRetention = 24 * time.Hour
)

// Plane is the part of the control plane that tables need. *api.Embedded and *api.Remote implement Plane.
type Plane interface {
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error)
	DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error)
	GetTableErasures(context.Context, *ops.GetTableErasuresRequest, ...api.Option) (*ops.GetTableErasuresResponse, error)
	CommitTable(context.Context, *ops.CommitTableRequest, ...api.Option) (*ops.CommitTableResponse, error)
	ReportTable(context.Context, *ops.ReportTableRequest, ...api.Option) (*ops.ReportTableResponse, error)
}

// list returns all tables, using a stale read.
func list(ctx context.Context, plane Plane) (*ops.ListTablesResponse, error) {
	return plane.ListTables(ctx, &ops.ListTablesRequest{}, api.Stale())
}

// isDropped reports whether a table has been dropped. A dropped table stays in the trash, and can be restored, until PurgeAt.
func isDropped(t *ops.TableInfo) bool { return t.PurgeAt != 0 }

// isKeyed reports whether a table is configured as an upsert table.
func isKeyed(t *ops.TableInfo) bool {
	return topicconfig.TableMode.Of(t.Config) == topicconfig.ModeUpsert
}

// maxLagOf returns a table's table.max.lag.ms. If the key is not set, a positive ownDefault replaces the key's default.
func maxLagOf(t *ops.TableInfo, ownDefault time.Duration) time.Duration {
	ms, isSet := topicconfig.TableMaxLagMs.Lookup(t.Config)
	if !isSet && ownDefault > 0 {
		return ownDefault
	}
	return time.Duration(ms) * time.Millisecond
}

// Backlog describes the records of a topic that are not yet in its table.
type Backlog struct {
	Records, Bytes int64
	// Since is the append time of the oldest pending record, or zero if there are none.
	Since time.Time
}

// BacklogOf returns the backlog of a table, summed over the partitions.
func BacklogOf(t *ops.DescribeTableResponse) (b Backlog) {
	for _, p := range t.Partitions {
		b.Records += p.PendingOffsets()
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
