package plane

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/raftnode"
)

// Options select the workloads and their size.
type Options struct {
	// Work lists the workloads, from [WorkNames].
	Work []string
	// Peer adds a comparison with another system, [PeerEtcd], and workloads whose nodes are processes of
	// Binary. Work may then be empty.
	Peer string
	// PeerWork selects among those workloads: commits, reads, mixes and growth. Empty is all.
	PeerWork []string
	// PeerBinary is a build of tools/etcdpeer. It is required if [Options.RunsEtcd] is true.
	PeerBinary string
	// Binary is a build of cpnode. It is required if Peer is set.
	Binary string
	// Baseline, if set, is the binary of an earlier release, whose nodes take turns in the commits beside the peer.
	Baseline string
	// Nodes are the cluster sizes to measure, of 1 and 3.
	Nodes []int
	// Sync is the nodes' state.sync, from [SyncModes]. "both" is interval, with additional commit measurements for
	// "always".
	Sync string
	// Duration is the length of each measured point.
	Duration time.Duration
	// Dir is where state is kept while it runs; everything made there is removed.
	// Empty is the system's temporary directory.
	Dir string
	// Scale is the size of the states that are measured.
	Scale Scale
	// Progress, if set, is called with each step.
	Progress func(string)
}

// syncBoth measures interval, and for commits also always.
const syncBoth = "both"

// SyncModes are what Options.Sync may be.
func SyncModes() []string {
	return []string{raftnode.StateSyncInterval, raftnode.StateSyncAlways, syncBoth}
}

// stateSync is the nodes' default state.sync.
func (o Options) stateSync() string {
	if o.Sync == syncBoth {
		return raftnode.StateSyncInterval
	}
	return o.Sync
}

// Scale is the size of the states that are measured.
type Scale struct {
	Name string `json:"name"`
	// Batches are stored for find, list-offsets, delete-topic, snapshot, catch-up,
	// restart and size.
	Batches int `json:"batches"`
	// Drained is how many batches purge, prune and retention remove.
	Drained int `json:"drained"`
	// Clients are the numbers of concurrent clients of commit with three nodes.
	Clients []int `json:"clients"`
	// Wide adds the slow cases: drains of files that span 1,000 partitions, and every client count with one node.
	Wide bool `json:"wide"`
}

// FullScale is the size that the targets apply to.
func FullScale() Scale {
	return Scale{Name: "full", Batches: 1_000_000, Drained: 200_000, Clients: []int{1, 8, 64, 256}, Wide: true}
}

// QuickScale gives the order of magnitude in about a minute.
func QuickScale() Scale {
	return Scale{Name: "quick", Batches: 50_000, Drained: 20_000, Clients: []int{1, 8, 64, 256}}
}

// Lengths of one measured point by default.
const (
	FullDuration  = 8 * time.Second
	QuickDuration = time.Second
)

// DefaultOptions measure everything at full size.
func DefaultOptions() Options {
	return Options{Work: WorkNames(), PeerWork: names(peerWorks), Nodes: []int{1, 3}, Sync: raftnode.StateSyncInterval, Duration: FullDuration, Scale: FullScale()}
}

// Bounds of Options.
const (
	minDuration = 50 * time.Millisecond
	maxDuration = 10 * time.Minute
)

// RunsEtcd reports whether a selected workload starts etcd.
func (o Options) RunsEtcd() bool {
	return o.Peer != "" && (len(o.PeerWork) == 0 || slices.Contains(o.PeerWork, "commits") || slices.Contains(o.PeerWork, "reads"))
}

// Validate names the first invalid option and its allowed values.
func (o Options) Validate() error {
	if o.Peer != "" && o.Peer != PeerEtcd {
		return fmt.Errorf("peer: %q is not known; allowed is %s", o.Peer, PeerEtcd)
	}
	if len(o.Work) == 0 && o.Peer == "" {
		return fmt.Errorf("work: names nothing; allowed are %s", strings.Join(WorkNames(), ", "))
	}
	for _, name := range o.Work {
		if !slices.Contains(WorkNames(), name) {
			return fmt.Errorf("work: %q is not known; allowed are %s", name, strings.Join(WorkNames(), ", "))
		}
	}
	for _, name := range o.PeerWork {
		if !slices.Contains(names(peerWorks), name) {
			return fmt.Errorf("peer-work: %q is not known; allowed are %s", name, strings.Join(names(peerWorks), ", "))
		}
	}
	if len(o.Nodes) == 0 {
		return fmt.Errorf("nodes: names nothing; allowed are 1 and 3")
	}
	for _, n := range o.Nodes {
		if n != 1 && n != 3 {
			return fmt.Errorf("nodes: %d is not measured; allowed are 1 and 3", n)
		}
	}
	if !slices.Contains(SyncModes(), o.Sync) {
		return fmt.Errorf("sync: %q is not known; allowed are %s", o.Sync, strings.Join(SyncModes(), ", "))
	}
	if o.Duration < minDuration || o.Duration > maxDuration {
		return fmt.Errorf("duration: %s is not between %s and %s", o.Duration, minDuration, maxDuration)
	}
	return nil
}
