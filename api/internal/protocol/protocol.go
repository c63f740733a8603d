// Package protocol is what a node, its clients and the reference must agree on beside the bodies: paths, headers and
// query parameters, media types, and the error object with the status of each code. Bodies are package wire's.
//
// A client of one release speaks with nodes of others, so nothing here is ever renamed.
package protocol

import "time"

// The paths. The name of an operation follows [OperationPath].
const (
	OperationPath = "/v1/"
	BackupName    = "backup"
	BackupPath    = OperationPath + BackupName
	WatchName     = "watch"
	WatchPath     = OperationPath + WatchName
	FeedPath      = OperationPath + "broker-feed"
)

// The headers of answers, in the form in which net/http keeps them.
const (
	HeaderLeader       = "X-Cpnode-Leader"
	HeaderNode         = "X-Cpnode-Node"
	HeaderIndex        = "X-Cpnode-Index"
	HeaderAppliedIndex = "X-Cpnode-Applied-Index"
	HeaderStaleness    = "X-Cpnode-Staleness-Ms"
	HeaderFeatureLevel = "X-Cpnode-Feature-Level"
	HeaderHeartbeat    = "X-Cpnode-Heartbeat-Ms" // how long a watch is silent at most
)

// A request that names a cluster in ParamCluster is refused by the nodes of any other. Its answer names the node's cluster,
// and the time on the node's clock. A write that names such a time is refused if that is long ago.
const (
	ParamCluster  = "cluster_id"
	HeaderCluster = "X-Cpnode-Cluster"
	HeaderClock   = "X-Cpnode-Clock"
)

// HeaderRack is the zone of a caller, percent-encoded. A node in the same zone does not compress its response.
const HeaderRack = "X-Cpnode-Rack"

// A watch begins after the index in its query parameter; the header, which a client that comes back sends, wins over it.
const (
	ParamFromIndex    = "from_index"
	HeaderLastEventID = "Last-Event-ID"
)

const (
	// WatchHeartbeat is how long a watch is silent at most.
	WatchHeartbeat = 2 * time.Second
	// WatchStall is how long a write to a watch may take beyond a heartbeat.
	WatchStall = 30 * time.Second
	// BackupStall is how long one part of a backup may be on its way: a reader that is slower holds up what the state
	// frees.
	BackupStall = 30 * time.Second
)

// Millis rounds up, so that a state is never said to be newer than it is; an age that is not known stays -1.
func Millis(age time.Duration) int64 {
	if age < 0 {
		return -1
	}
	return int64((age + time.Millisecond - 1) / time.Millisecond)
}
