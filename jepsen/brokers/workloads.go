// Package brokers has the workloads that test the Kafka port with clients that others wrote. Each run is one history for
// package checker.
package brokers

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runner"
)

// byTheBucket is for tests of slow puts and vanishing objects, which small records would not meet.
var byTheBucket = []string{"--produce.inline.max.bytes", "0"}

// eager clients find a broker that has come or gone within a round.
var eager = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(500 * time.Millisecond)}

// Leaders has producers of Java, librdkafka and franz-go write while the puts of one broker take 2 s, it is fenced and comes
// back, and the raft leader is killed; then again when nobody remembers them.
var Leaders = runner.Workload{
	Name: "leaders", Flags: []string{"franz-go"},
	Run:    test{work: (*running).leaders, flags: byTheBucket, options: eager}.run,
	Faults: []runner.Fault{runner.Own("move-leaders", (*writing).moveLeaders)},
}

// Coordinator has groups with static members read while their coordinator is cut off from the nodes, or killed.
var Coordinator = runner.Workload{
	Name: "coordinator", Flags: []string{"franz-go"}, CutsLinks: true,
	Run: test{work: (*running).coordinator}.run,
	Faults: []runner.Fault{
		runner.Own("cut-coordinator", (*groups).cutCoordinator),
		runner.Own("kill-coordinator", (*groups).killCoordinator),
	},
}

// Objects has consumers change brokers while one is 5 s behind, and objects vanish under them.
var Objects = runner.Workload{
	Name: "objects", Flags: []string{"franz-go"},
	Run:    test{work: (*running).objects, flags: slices.Concat(vanishing, byTheBucket)}.run,
	Faults: []runner.Fault{runner.Own("lag", (*followed).fallBehind)},
}

// Small has records go inline and by the bucket while commits come late, topics are cut and deleted during a gathering, and
// leaders are killed between its put and its entry.
var Small = runner.Workload{
	Name: "small", Flags: []string{"franz-go"},
	Run:    test{work: (*running).small, flags: slices.Concat(vanishing, kafka.BothWays)}.run,
	Faults: []runner.Fault{runner.Own("gatherings", (*followed).disturbGatherings)},
}

// Scaling has brokers without disks go from 1 to 8 to 2 by SIGTERM and SIGKILL around each fault, and cuts them off from the
// nodes, which have no Kafka port. With --old, two of the nodes and half of the brokers that start run that earlier
// release for the first half of the time.
var Scaling = runner.Workload{
	Name: "scaling", Flags: []string{"franz-go", "old"}, CutsLinks: true,
	Run:    test{work: (*running).scaling, flags: scalingFlags, options: eager, fleet: true}.run,
	Shared: []string{"kill", "pause", "cut", "transfer", "restart"},
}

// ScalingQuick is Scaling with fewer clients, all of franz-go.
var ScalingQuick = runner.Workload{
	Name: "scaling-quick", Flags: []string{"old"}, CutsLinks: true,
	Run:    test{work: (*running).scalingQuick, flags: scalingFlags, options: eager, fleet: true, franzGo: true}.run,
	Shared: []string{"kill"},
}
