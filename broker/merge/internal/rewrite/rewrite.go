// Package rewrite has what merging, gathering and compaction share. Each reads rows, writes their records into new
// objects, and has the control plane swap the rows.
//
// A [Transfer] reads the [Row]s of an [Extent] with one GET, and puts a [Body]. A [Swapper] names new objects, commits
// them, and deletes those that the control plane rejects.
package rewrite

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/storeio/mergelayout"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// RowBytes is the target size of a rewritten row.
	RowBytes = 4 << 20
	// JobRows bounds the rows that are planned at a time, and so the memory of the plan.
	JobRows = 100_000
	// GetsAtOnce bounds the concurrent GETs of one job.
	GetsAtOnce = 32
	// MaxStaleness keeps a partitioned node from copying rows that others have long since replaced.
	MaxStaleness = 10 * time.Second
	// None is the byte offset of a row that stays in its object, and the broker id of a worker.
	None = -1
)

// ControlPlane is what every worker needs of the control plane to swap rows.
type ControlPlane interface {
	MergeBatches(context.Context, *ops.MergeBatchesRequest, ...api.Option) (*ops.MergeBatchesResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
	// ReadOnly returns why the cluster accepts no new objects, or nil.
	ReadOnly() error
}

// StateReader calls fn with this node's state, as a stale read.
type StateReader func(ctx context.Context, fn func(*store.ReadTx) error) error

// Row is a row of the state with the bytes that were read for it.
type Row struct {
	*ops.BatchToMerge
	Content []byte // in the buffer
	Damage  error  // why it has no content
}

// Convert verifies the row's content, and changes the content into the bytes that a new object has.
func (r *Row) Convert() error {
	hasAppendTime := r.TimestampType == store.TimestampTypeLogAppend
	return mergelayout.Row{Offsets: r.Offsets, HasAppendTime: hasAppendTime, AppendTimeMs: r.LogAppendTimestamp}.Convert(r.Content)
}
