package main

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// badStreamsJoins spoil the first request of a member.
var badStreamsJoins = map[string]func(r *streamsHeartbeat, join *subtopology){
	"no group":       func(r *streamsHeartbeat, _ *subtopology) { r.Group = "" },
	"no member":      func(r *streamsHeartbeat, _ *subtopology) { r.MemberID = "" },
	"empty instance": func(r *streamsHeartbeat, _ *subtopology) { r.InstanceID = new("") },
	"empty rack":     func(r *streamsHeartbeat, _ *subtopology) { r.RackID = new("") },
	"no timeout":     func(r *streamsHeartbeat, _ *subtopology) { r.RebalanceTimeoutMillis = -1 },
	"no topology":    func(r *streamsHeartbeat, _ *subtopology) { r.Topology = nil },
	"null tasks": func(r *streamsHeartbeat, _ *subtopology) {
		r.ActiveTasks = nil
		r.StandbyTasks = nil
		r.WarmupTasks = nil
	},
	"joins with tasks":  func(r *streamsHeartbeat, _ *subtopology) { r.StandbyTasks = oneTask("0", 1) },
	"newer topology":    func(r *streamsHeartbeat, _ *subtopology) { r.Topology.Epoch++ },
	"internal topic":    func(_ *streamsHeartbeat, s *subtopology) { s.RepartitionSinkTopics = []string{"__consumer_offsets"} },
	"invalid topic":     func(_ *streamsHeartbeat, s *subtopology) { s.StateChangelogTopics[0].Topic = "a b" },
	"changelog of size": func(_ *streamsHeartbeat, s *subtopology) { s.StateChangelogTopics[0].NumPartitions = 3 },
	"expression": func(_ *streamsHeartbeat, s *subtopology) {
		s.SourceTopicRegex = []string{"a.*"}
		s.CopartitionGroups[0].SourceTopicRegex = []int16{0}
	},
	"expressions": func(_ *streamsHeartbeat, s *subtopology) {
		s.SourceTopicRegex = []string{"a.*", "b.*"}
		s.CopartitionGroups = []copartitionGroup{
			{SourceTopics: []int16{1}, SourceTopicRegex: []int16{1}, RepartitionSourceTopics: []int16{1}},
		}
	},
	"other topology": func(_ *streamsHeartbeat, s *subtopology) {
		configs := []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "1"}}
		s.RepartitionSourceTopics = append(s.RepartitionSourceTopics,
			kmsg.TopicInfo{Topic: "other", NumPartitions: 3, ReplicationFactor: 2, Configs: configs})
		s.StateChangelogTopics[0].Configs = configs
		s.StateChangelogTopics[0].ReplicationFactor = 2
	},
}

// badStreamsHeartbeats spoil a later request of a member.
var badStreamsHeartbeats = map[string]func(r *streamsHeartbeat){
	"stranger": func(r *streamsHeartbeat) {
		r.MemberID = "stranger"
		r.InstanceID = nil
	},
	"stranger leaves": func(r *streamsHeartbeat) {
		r.MemberID = "stranger"
		r.InstanceID = nil
		r.MemberEpoch = -1
	},
	"unknown instance": func(r *streamsHeartbeat) { r.InstanceID = new("unknown") },
	"later epoch":      func(r *streamsHeartbeat) { r.MemberEpoch += 1000 },
	"epoch -3":         func(r *streamsHeartbeat) { r.MemberEpoch = -3 },
	"dynamic with -2": func(r *streamsHeartbeat) {
		r.MemberEpoch = -2
		r.InstanceID = nil
	},
	"some tasks null":     func(r *streamsHeartbeat) { r.WarmupTasks = nil },
	"late topology":       func(r *streamsHeartbeat) { r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{} },
	"unknown subtopology": func(r *streamsHeartbeat) { r.WarmupTasks = oneTask("9", 0) },
	"unknown task":        func(r *streamsHeartbeat) { r.WarmupTasks = oneTask("1", 99) },
	"negative task":       func(r *streamsHeartbeat) { r.StandbyTasks = oneTask("1", -1) },
	"unused group":        func(r *streamsHeartbeat) { r.Group += "-unused" },
	"everything optional": func(r *streamsHeartbeat) {
		r.MemberEpoch = -3
		r.RackID = new("z")
		r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0"}, {SubtopologyID: "1", Partition: 1, Offset: 1}}
		r.TaskEndOffsets = r.TaskOffsets
		r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "a", Value: "1"}, {Key: "b", Value: "2"}}
		r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "other", Port: 1}
		r.ProcessID = new("other")
	},
}

func oneTask(subtopology string, partition int32) []kmsg.TaskIDs {
	return []kmsg.TaskIDs{{SubtopologyID: subtopology, Partitions: []int32{partition}}}
}

// sendBadHeartbeats sends requests that change nothing. They come from a new member, since Kafka does not check the tasks of one
// with a stale topology.
func (a *application) sendBadHeartbeats() {
	m := &streamThread{id: "careless", process: "e"}
	for _, what := range slices.Sorted(maps.Keys(badStreamsJoins)) {
		r := a.heartbeatOf(m)
		badStreamsJoins[what](r, &r.Topology.Subtopologies[1])
		a.send(what, &streamThread{}, r)
	}
	a.threads = append(a.threads, m)
	a.send("join", m, a.heartbeatOf(m))
	a.rest("after bad joins", true)
	for _, what := range slices.Sorted(maps.Keys(badStreamsHeartbeats)) {
		r := a.heartbeatOf(m)
		badStreamsHeartbeats[what](r)
		a.send(what, &streamThread{}, r)
	}
	a.rest("after bad heartbeats", true)
}
