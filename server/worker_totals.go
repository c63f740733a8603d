package server

import (
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/purger"
)

// The functions of this file convert the result of a worker's cycle to the output of `cpnode worker run`.

func purgeTotals(t ops.PurgeDeletedLogsResponse) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "batches_deleted", Value: t.BatchesDeleted},
		{Name: "logs_purged", Value: t.LogsPurged}, {Name: "files_marked", Value: t.FilesMarked},
		{Name: "more_remain", Value: oneIf(t.MoreRemain)}, {Name: "cap_reached", Value: oneIf(t.CapReached)},
	}
}

func cleanTotals(t purger.CleanTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects_deleted", Value: t.ObjectsDeleted}, {Name: "bytes_deleted", Value: t.BytesDeleted},
		{Name: "files_forgotten", Value: t.FilesForgotten},
		{Name: "objects_failed", Value: t.ObjectsFailed}, {Name: "cap_reached", Value: oneIf(t.CapReached)},
	}
}

func scanTotals(t purger.ScanTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "orphans", Value: t.Orphans},
		{Name: "orphan_bytes", Value: t.OrphanBytes}, {Name: "more_remain", Value: oneIf(t.MoreRemain)},
	}
}

func mergeTotals(t merge.Totals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "bytes", Value: t.Bytes},
		{Name: "batches_replaced", Value: t.Replaced}, {Name: "batches", Value: t.Merged},
		{Name: "batches_refused", Value: t.Refused}, {Name: "more_remain", Value: oneIf(t.More)},
		{Name: "batches_damaged", Value: t.Damaged},
		{Name: "batches_moved", Value: t.Moved}, {Name: "bytes_moved", Value: t.MovedBytes},
	}
}

func compactTotals(t merge.CompactTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "partitions", Value: t.Passes}, {Name: "records_removed", Value: t.Removed}, {Name: "objects", Value: t.Objects},
		{Name: "bytes", Value: t.Bytes}, {Name: "batches_unreadable", Value: t.Unreadable},
	}
}

func gatherTotals(t merge.GatherTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "bytes", Value: t.Bytes}, {Name: "batches_replaced", Value: t.Replaced},
		{Name: "batches_refused", Value: t.Refused}, {Name: "files_forgotten", Value: t.Forgotten},
	}
}

func pruneTotals(t pruner.PruneTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "partitions", Value: t.Partitions}, {Name: "batches_deleted", Value: t.BatchesDeleted},
		{Name: "bytes_deleted", Value: t.BytesDeleted},
		{Name: "more_remain", Value: oneIf(t.MoreRemain)},
	}
}

func retentionTotals(t pruner.RetentionTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "partitions", Value: t.Partitions}, {Name: "batches_deleted", Value: t.BatchesDeleted},
		{Name: "bytes_deleted", Value: t.BytesDeleted},
	}
}

func expireTotals(t pruner.ExpireTotals) []api.WorkerTotal {
	return []api.WorkerTotal{{Name: "removed", Value: t.Removed}}
}

func abortTotals(t pruner.AbortTotals) []api.WorkerTotal {
	return []api.WorkerTotal{{Name: "aborted", Value: t.Aborted}}
}

func reportTotals(t pruner.ReportTotals) []api.WorkerTotal {
	return []api.WorkerTotal{{Name: "partitions", Value: t.Partitions}, {Name: "unknown", Value: t.Unknown}}
}

func oneIf(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
