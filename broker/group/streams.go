package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/cpnode/cpnode/broker/group/internal/topology"
	"github.com/cpnode/cpnode/ops"
)

// A streams group (KIP-1071) is a consumer-type group whose members hold tasks instead of partitions. The group has one topology instead of
// a subscription for each member.

// notReady is the state of a streams group whose topics do not match its topology.
const notReady phase = "NotReady"

// streamsGroup extends a consumerGroup with the state of a streams group.
type streamsGroup struct {
	*consumerGroup
	streamsState
	settings streamsSettings

	// layout is the topology resolved against the topics that the last target computation saw. The field is nil before the first
	// computation.
	layout *streamsLayout
	// delayed is set during the initial rebalance delay, which began at delayedSince.
	delayed      bool
	delayedSince time.Time
	// hosted counts the members of each process that hold a task.
	hosted    map[hostedTask]int
	creation  topicCreation
	endpoints endpointTable
}

// streamsState is the stored state of a streams group, apart from the members. The state is written only after a change.
type streamsState struct {
	topology *topology.Topology // nil if the stored topology could not be decoded; the group then has no members
	// shutdownBy is the member that requested the shutdown of the whole application. The request stays until all members have left.
	shutdownBy string
}

func (g *group) isStreams() bool { return g.consumer != nil && g.consumer.streams != nil }

// useStreamsType converts a group without members to a streams group.
func (g *group) useStreamsType(epoch int32) *streamsGroup {
	c := g.useConsumerType(epoch)
	c.streams = &streamsGroup{consumerGroup: c, hosted: map[hostedTask]int{}}
	g.protocolType = ops.StreamsGroupType
	g.configure(g.config)
	return c.streams
}

// toStreamsType converts an empty classic group when a streams member joins, or returns the error response. The group keeps its offsets.
func (g *group) toStreamsType(b *heartbeatRequest) *consumerResponse {
	switch {
	case g.consumer != nil:
		return heartbeatError(kerr.GroupIDNotFound.Code, "Group %s is not a streams group.", g.id)
	// Only a join can convert the group. checkConversion returns the error for any other heartbeat.
	case b.MemberEpoch != joinEpoch:
		return g.checkConversion(b)
	case g.phase != empty:
		return heartbeatError(kerr.GroupIDNotFound.Code,
			"Group %s is not a streams group. Stop all its members before you change group.protocol.", g.id)
	case g.writes.running:
		return heartbeatError(kerr.CoordinatorLoadInProgress.Code, "")
	}
	// The group epoch starts above every generation that a classic member may have received.
	g.useStreamsType(max(g.lastIssued, g.reserved) + 1)
	return nil
}

// topologyBytesFactor estimates a topology's size in memory, including indexes and layout, as a multiple of the encoded size.
const topologyBytesFactor = 8

// setTopology replaces the group's topology, and updates the subscribed topics and the memory usage. The new topology may be nil.
func (s *streamsGroup) setTopology(to *topology.Topology) {
	count := func(t *topology.Topology, by int) {
		if t != nil {
			tally(s.topics, t.Topics, by)
			s.group.charge(by * topologyBytesFactor * len(t.Encoded()))
		}
	}
	count(s.topology, -1)
	count(to, 1)
	s.topology = to
}

// saveState queues a write of the streamsState. Changes are stored in order, so a response that waits for a later change also waits for
// this write.
func (s *streamsGroup) saveState() {
	stored := &storedStreams{Version: stateVersion, Topology: s.topology.Encoded(), ShutdownBy: s.shutdownBy}
	s.group.record(&change{state: encodeStored(stored)}, nil)
}

// resume restores the stored topology and members. If the topology cannot be decoded, the members are removed, and send the topology again
// when they rejoin.
func (s *streamsGroup) resume(state []byte, members []loadedMember) {
	loaded, err := decodeStreamsState(state)
	wasEmptied := len(state) == 0 && len(members) == 0 // emptied by a restore with a release before 0.8.0
	if err != nil && !wasEmptied {
		s.group.log().Error("kafka: cannot decode the topology of a streams group; removing its members", "error", err)
	}
	for i := range members {
		members[i].corrupt = members[i].corrupt || err != nil || members[i].Streams == nil
	}
	s.setTopology(loaded.topology)
	s.shutdownBy = loaded.shutdownBy
	s.consumerGroup.resume(members)
}

// storedStreams is the msgpack form of a streamsState.
type storedStreams struct {
	Version    int
	Topology   []byte
	ShutdownBy string
}

// DecodeMsgpack accepts an array with more or fewer fields.
func (s *storedStreams) DecodeMsgpack(d *msgpack.Decoder) error {
	return decodeFields(d, []any{&s.Version, &s.Topology, &s.ShutdownBy})
}

// decodeStreamsState decodes the stored state of a streams group: the topology, and any request to shut down the application.
func decodeStreamsState(data []byte) (streamsState, error) {
	var stored storedStreams
	if err := decodeStored(data, &stored); err != nil {
		return streamsState{}, err
	}
	t, err := topology.Decode(stored.Topology)
	return streamsState{topology: t, shutdownBy: stored.ShutdownBy}, err
}

// reads reports whether the group's members read a topic.
func (s *streamsGroup) reads(topic string) bool {
	if len(s.members) == 0 {
		return false
	}
	_, ok := s.topology.Reader(topic)
	return ok
}
