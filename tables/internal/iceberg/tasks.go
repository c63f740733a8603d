package iceberg

import (
	"cmp"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

// Tasks says how far the work has come that users have asked for, and that takes several commits.
type Tasks struct {
	// Rewritten counts the requests for a rewrite that have been served.
	Rewritten int64 `json:"rewritten,omitempty"`
	// Erased likewise counts erasures.
	Erased int64 `json:"erased,omitempty"`
	// RedoBelow is the sequence number with which the current task began, or 0. That serves the erasures up to Erasing if those are
	// not served yet, and otherwise the rewrites up to Rewriting.
	RedoBelow int64 `json:"redo-below,omitempty"`
	Rewriting int64 `json:"rewriting,omitempty"`
	Erasing   int64 `json:"erasing,omitempty"`
	// Truncation is the last one of an upsert table. A record from before it may still come from another partition.
	Truncation *Moment `json:"truncation,omitempty"`
}

// Moment is the place of a record among those of its topic.
type Moment struct {
	TimestampMs int64 `json:"timestamp-ms"`
	Position    int64 `json:"position"` // in the log of its database, or 0
	Partition   int32 `json:"partition"`
	Offset      int64 `json:"offset"`
}

// Precedes compares the offsets of two records in the same partition, and otherwise their timestamps.
func (m *Moment) Precedes(other *Moment) bool {
	if m.Partition == other.Partition {
		return m.Offset < other.Offset
	}
	return cmp.Or(
		cmp.Compare(m.TimestampMs, other.TimestampMs), cmp.Compare(m.Position, other.Position), cmp.Compare(m.Partition, other.Partition),
	) < 0
}

// ownState is the member of a metadata file that only cpnode reads. A legacy table has none before its first erasure.
type ownState struct {
	columns.Notes
	Tasks
}

const ownStateKey = "cpnode-state"
