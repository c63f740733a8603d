package group

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
)

// streamsRequest holds the fields that a valid StreamsGroupHeartbeat has in addition to a consumer's heartbeat.
type streamsRequest struct {
	*kmsg.StreamsGroupHeartbeatRequest
	topology *topology.Topology // nil unless the member joins
	tags     []string           // as in streamsProfile; nil if the request has none
}

// newStreamsHeartbeatRequest validates a StreamsGroupHeartbeat, and converts the request to the heartbeat of a consumer that has no
// subscription and lists tasks instead of partitions.
func (c *Coordinator) newStreamsHeartbeatRequest(
	ctx context.Context, client Client, r *kmsg.StreamsGroupHeartbeatRequest,
) (*heartbeatRequest, *consumerResponse) {
	if problem := checkStreamsHeartbeat(r); problem != "" {
		return nil, heartbeatError(kerr.InvalidRequest.Code, "%s", problem)
	}
	common := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: r.Group, MemberID: r.MemberID, MemberEpoch: r.MemberEpoch, InstanceID: r.InstanceID, RackID: r.RackID,
		RebalanceTimeoutMillis: r.RebalanceTimeoutMillis, SubscribedTopicNames: []string{},
	}
	// A non-nil Topics marks a heartbeat that lists what the member owns. The tasks themselves go into b.listed below.
	if r.ActiveTasks != nil {
		common.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	b, rejection := newHeartbeatRequest(ctx, client, Viewer{}, common)
	if rejection != nil {
		return nil, rejection
	}
	for _, offsets := range [][]kmsg.TaskOffset{r.TaskOffsets, r.TaskEndOffsets} {
		for i := range offsets {
			offsets[i].UnknownTags = kmsg.Tags{} // the member keeps the offsets, and tags would pin the request's buffer
		}
	}
	b.listed = task.Parse(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks)
	b.streams = &streamsRequest{StreamsGroupHeartbeatRequest: r, tags: flatTags(r.ClientTags)}
	if r.Topology != nil {
		var err error
		if b.streams.topology, err = topology.New(r.Topology, c.maxProfileBytes()); err != nil {
			return nil, heartbeatError(kerr.StreamsInvalidTopology.Code, "the topology is invalid: %v", err)
		}
	}
	return b, nil
}

// checkStreamsHeartbeat validates the streams-specific fields. The result describes the problem, or is "".
func checkStreamsHeartbeat(r *kmsg.StreamsGroupHeartbeatRequest) (problem string) {
	joins := r.MemberEpoch == joinEpoch
	lists := r.ActiveTasks != nil
	hasRegex := func(s topology.Subtopology) bool { return len(s.SourceTopicRegex) > 0 }
	switch {
	case lists != (r.StandbyTasks != nil) || lists != (r.WarmupTasks != nil):
		return "ActiveTasks, StandbyTasks and WarmupTasks must all be null, or none"
	case joins && (!lists || len(r.ActiveTasks)+len(r.StandbyTasks)+len(r.WarmupTasks) > 0):
		return "ActiveTasks, StandbyTasks and WarmupTasks must be empty lists to join"
	case joins != (r.Topology != nil):
		return "Topology is required to join, and must be null afterwards"
	case joins && slices.ContainsFunc(r.Topology.Subtopologies, hasRegex):
		return "a source topic cannot be a regular expression with group.protocol=streams; name the topics, or use group.protocol=classic"
	}
	return ""
}

// StreamsTopics returns the topics in a heartbeat's topology, if any. The error is non-nil if a topic name is invalid or reserved. The
// broker checks the client's access to these topics before the heartbeat reaches the coordinator.
func StreamsTopics(r *kmsg.StreamsGroupHeartbeatRequest) ([]string, error) {
	if r.Topology == nil {
		return nil, nil
	}
	topics := topology.TopicsOf(r.Topology)
	return topics, topology.CheckNames(topics)
}

// streamsProfile holds the fields that only a member of a streams group has. The stored form is an array of these fields.
type streamsProfile struct {
	TopologyEpoch int32
	// Process is the same for the threads of one instance of the application.
	Process string
	// Host and Port are the member's endpoint for interactive queries, if HasEndpoint is set.
	HasEndpoint bool
	Host        string
	Port        uint16
	// Tags holds the client tags as alternating keys and values, sorted by key.
	Tags []string
}

// DecodeMsgpack accepts an array with more or fewer fields.
func (p *streamsProfile) DecodeMsgpack(d *msgpack.Decoder) error {
	return decodeFields(d, []any{&p.TopologyEpoch, &p.Process, &p.HasEndpoint, &p.Host, &p.Port, &p.Tags})
}

func (p *streamsProfile) size() int { return 32 + len(p.Process) + len(p.Host) + namesSize(p.Tags) }

// samePlacement reports whether two profiles are equivalent for the assignor: the same topology epoch, process and client tags.
func (p *streamsProfile) samePlacement(other *streamsProfile) bool {
	return p.TopologyEpoch == other.TopologyEpoch && p.Process == other.Process && sameNames(p.Tags, other.Tags)
}

func (p *streamsProfile) sameEndpoint(other *streamsProfile) bool {
	return p.HasEndpoint == other.HasEndpoint && p.Host == other.Host && p.Port == other.Port
}

// tag returns the value of a client tag.
func (p *streamsProfile) tag(key string) (string, bool) {
	for i := 0; i+1 < len(p.Tags); i += 2 {
		if p.Tags[i] == key {
			return p.Tags[i+1], true
		}
	}
	return "", false
}

// flatTags returns client tags as alternating keys and values, sorted by key. A null list, which means "unchanged", stays nil.
func flatTags(tags []kmsg.StreamsGroupHeartbeatRequestClientTag) []string {
	if tags == nil {
		return nil
	}
	flat := []string{}
	byKey := func(a, b kmsg.StreamsGroupHeartbeatRequestClientTag) int { return cmp.Compare(a.Key, b.Key) }
	for _, tag := range slices.SortedStableFunc(slices.Values(tags), byKey) {
		flat = append(flat, tag.Key, tag.Value)
	}
	return flat
}

// profile returns a copy of present with the request's fields applied. present is nil if the member joins. A null field keeps its value.
func (r *streamsRequest) profile(present *streamsProfile) *streamsProfile {
	var p streamsProfile
	if present != nil {
		p = *present
	}
	if r.topology != nil {
		p.TopologyEpoch = r.topology.Epoch
	}
	if r.ProcessID != nil {
		p.Process = *r.ProcessID
	}
	if e := r.UserEndpoint; e != nil {
		p.HasEndpoint = true
		p.Host = e.Host
		p.Port = e.Port
	}
	if r.tags != nil {
		p.Tags = r.tags
	}
	return &p
}

// taskOffsets reports how much of each task's changelog a member has on disk. The offsets change constantly, so they are not stored.
type taskOffsets struct {
	reached, ends []kmsg.TaskOffset
	bytes         int
}

// taskOffsetBytes is the size of a kmsg.TaskOffset in memory.
const taskOffsetBytes = 40

// newTaskOffsets bundles a member's changelog offsets and end offsets with their size in memory.
func newTaskOffsets(reached, ends []kmsg.TaskOffset) taskOffsets {
	o := taskOffsets{reached: reached, ends: ends}
	for _, offsets := range [][]kmsg.TaskOffset{reached, ends} {
		for i := range offsets {
			o.bytes += taskOffsetBytes + len(offsets[i].SubtopologyID)
		}
	}
	return o
}
