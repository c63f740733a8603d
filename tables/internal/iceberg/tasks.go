package iceberg

import "github.com/cpnode/cpnode/tables/internal/columns"

// Tasks says how far the work has come that users have asked for, and that takes several commits.
type Tasks struct {
	// Rewritten counts the requests for a rewrite that have been served.
	Rewritten int64 `json:"rewritten,omitempty"`
	// RedoBelow is the sequence number with which the current rewrite began, or 0. It serves the requests up to Rewriting.
	RedoBelow int64 `json:"redo-below,omitempty"`
	Rewriting int64 `json:"rewriting,omitempty"`
}

// ownState is the member of a metadata file that only cpnode reads. A legacy table has none.
type ownState struct {
	columns.Notes
	Tasks
}

const ownStateKey = "cpnode-state"
