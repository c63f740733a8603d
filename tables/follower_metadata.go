package tables

import "github.com/cpnode/cpnode/ops"

// isMetadataStale reports whether even an idle table needs a commit, because some engines reject the name of its metadata file.
func (f *follower) isMetadataStale(t *ops.DescribeTableResponse) bool {
	return t.OneColumnPerField && !f.table.HasPortablePath()
}
