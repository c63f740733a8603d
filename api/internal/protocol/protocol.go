// Package protocol defines the parts of the HTTP API that nodes, clients and the API reference share: paths, headers, query
// parameters, media types, and the error object with the status of each code. Package wire encodes the bodies.
//
// A client of one release talks to nodes of other releases, so no name on the wire may ever change.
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

// These are the response headers, in the canonical form of net/http.
const (
	HeaderLeader       = "X-Cpnode-Leader"
	HeaderNode         = "X-Cpnode-Node"
	HeaderIndex        = "X-Cpnode-Index"
	HeaderAppliedIndex = "X-Cpnode-Applied-Index"
	HeaderStaleness    = "X-Cpnode-Staleness-Ms"
	HeaderFeatureLevel = "X-Cpnode-Feature-Level"
	HeaderHeartbeat    = "X-Cpnode-Heartbeat-Ms" // the longest time between two messages of a watch
)

// A request that names a cluster in ParamCluster is rejected by the nodes of any other cluster. The response carries the
// node's cluster in HeaderCluster, and the time on the node's clock in HeaderClock. A write that carries such a time is
// rejected if that time is long past.
const (
	ParamCluster  = "cluster_id"
	HeaderCluster = "X-Cpnode-Cluster"
	HeaderClock   = "X-Cpnode-Clock"
)

// HeaderBroker marks the calls of a broker without disks, for the audit log. Its value is the highest feature level that the broker
// supports, or 1 before release 0.7.0.
const HeaderBroker = "X-Cpnode-Broker"

// HeaderRack is the zone of a caller, percent-encoded. A node in the same zone does not compress its response.
const HeaderRack = "X-Cpnode-Rack"

// A watch begins after the index in ParamFromIndex. HeaderLastEventID, which a reconnecting client sends, takes precedence.
const (
	ParamFromIndex    = "from_index"
	HeaderLastEventID = "Last-Event-ID"
)

const (
	// WatchHeartbeat is the longest time between two messages of a watch.
	WatchHeartbeat = 2 * time.Second
	// WatchStall is how long a write to a watch may take beyond a heartbeat.
	WatchStall = 30 * time.Second
	// BackupStall is how long the transfer of one part of a backup may take. A slower reader would keep the state from
	// reusing the space that it frees.
	BackupStall = 30 * time.Second
)

// Millis converts an age to milliseconds. It rounds up, so that a state is never reported as fresher than it is. A negative
// age means unknown, and becomes -1.
func Millis(age time.Duration) int64 {
	if age < 0 {
		return -1
	}
	return int64((age + time.Millisecond - 1) / time.Millisecond)
}
