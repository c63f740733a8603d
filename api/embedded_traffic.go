package api

import (
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/net/nodebytes"
	"github.com/cpnode/cpnode/ops"
)

// The cost estimate prices inline records apart from metadata, although both share the connections to the nodes. Each process subtracts
// the records that it has sent itself, so its result stays correct when another process restarts or the leader changes.

// inlineTraffic counts the inline records that this node has sent to other nodes, in bytes.
type inlineTraffic struct {
	forwarded nodebytes.Counter // by the leader that received them
	// replicated counts the records that this node has committed as the leader. Each other node has received them.
	replicated atomic.Int64
}

// inlineBytesOf returns the size of the inline records in a request.
func inlineBytesOf(req ops.Request) int64 {
	if commit, ok := req.(*ops.CommitFileRequest); ok {
		return int64(len(commit.Bytes))
	}
	return 0
}

// MetadataByNode returns the bytes that this node has exchanged with each other node since its start, without inline records. It counts
// both directions of the connections that this node has opened. The total of a follower falls while that follower misses records.
func (e *Embedded) MetadataByNode() map[string]int64 {
	totals := e.node.BytesByNode()
	forwarded := e.inline.forwarded.Totals()
	for id := range totals {
		totals[id] -= forwarded[id] + e.inline.replicated.Load()
	}
	return totals
}
