package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
)

// For interactive queries, each member learns the endpoints of all members, and which partitions their tasks read.

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// endpointTable holds the endpoints of a group's members. The table is not stored. The table's epoch restarts with each coordinator, so a
// new coordinator sends the table to every member once.
type endpointTable struct {
	epoch int32
	// all is shared by responses, and so is immutable. The list is nil until a response needs it.
	all      []endpointPartitions
	byMember map[*consumerMember]endpointPartitions
}

// endpointChanged invalidates the table after a member's endpoint or tasks have changed, or the member has left. before is the member's
// previous profile, or nil.
func (s *streamsGroup) endpointChanged(m *consumerMember, before *streamsProfile) {
	if m.Streams.HasEndpoint || (before != nil && before.HasEndpoint) {
		delete(s.endpoints.byMember, m)
		s.endpoints.all = nil
		s.endpoints.epoch++
	}
}

// addEndpoints adds the endpoint table to a response, unless the member already has the current table. The table lists the members'
// endpoints for interactive queries, with the partitions that their tasks read.
func (s *streamsGroup) addEndpoints(response *streamsResponse, m *consumerMember, r *streamsRequest) {
	e := &s.endpoints
	if s.layout == nil { // the partitions of the tasks are not known yet, so the member keeps its table
		response.EndpointInformationEpoch = r.EndpointInformationEpoch
		return
	}
	response.EndpointInformationEpoch = e.epoch
	if e.all == nil {
		s.buildEndpoints()
	}
	// An equal epoch does not prove that the member has the table: the epoch may come from an earlier coordinator, or be the client's
	// initial value. A member lists its tasks in a join, and after a lost response.
	mayNeedTable := !m.knowsEndpoints || r.ActiveTasks != nil
	if r.EndpointInformationEpoch != e.epoch || (mayNeedTable && len(e.all) > 0) {
		response.PartitionsByUserEndpoint = e.all
	}
	m.knowsEndpoints = true
}

// buildEndpoints rebuilds the table of the members' endpoints for interactive queries. The threads of an instance are merged into one
// entry, because Kafka Streams 4.2 keeps only the last entry for an endpoint.
func (s *streamsGroup) buildEndpoints() {
	e := &s.endpoints
	e.all = []endpointPartitions{}
	if e.byMember == nil {
		e.byMember = map[*consumerMember]endpointPartitions{}
	}
	type address struct {
		host string
		port uint16
	}
	indexes := map[address]int{}
	for _, m := range s.sorted() {
		if !m.Streams.HasEndpoint {
			continue
		}
		if _, ok := e.byMember[m]; !ok {
			e.byMember[m] = s.endpointOf(m)
		}
		thread := e.byMember[m]
		i, isNew := numbered(indexes, address{m.Streams.Host, m.Streams.Port})
		if isNew {
			e.all = append(e.all, endpointPartitions{UserEndpoint: thread.UserEndpoint})
		}
		e.all[i].ActivePartitions = append(e.all[i].ActivePartitions, thread.ActivePartitions...)
		e.all[i].StandbyPartitions = append(e.all[i].StandbyPartitions, thread.StandbyPartitions...)
	}
}

// endpointOf returns a member's endpoint for interactive queries, with the partitions that its active and standby tasks read.
func (s *streamsGroup) endpointOf(m *consumerMember) endpointPartitions {
	e := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: m.Streams.Host, Port: m.Streams.Port}}
	size := func(topic string) int32 { return s.layout.Partitions[topic] }
	for _, t := range inputsOf(s.topology, task.IDs(m.Assigned, task.Active), size) {
		e.ActivePartitions = append(e.ActivePartitions, activePartitions{Topic: t.Topic, Partitions: t.Partitions})
	}
	for _, t := range inputsOf(s.topology, task.IDs(m.Assigned, task.Standby), size) {
		e.StandbyPartitions = append(e.StandbyPartitions, standbyPartitions{Topic: t.Topic, Partitions: t.Partitions})
	}
	return e
}

// inputsOf returns the partitions that tasks read. A subtopology has as many tasks as its largest input topic has partitions, so the last
// tasks read nothing from a topic with fewer partitions. size returns a topic's partition count.
func inputsOf(t *topology.Topology, tasks []kmsg.TaskIDs, size func(topic string) int32) (inputs []TopicPartitions) {
	for _, ids := range tasks {
		i, ok := t.Index(ids.SubtopologyID)
		if !ok {
			continue
		}
		for _, topic := range topology.Inputs(&t.Subtopologies[i]) {
			if n, _ := slices.BinarySearch(ids.Partitions, size(topic)); n > 0 {
				inputs = append(inputs, TopicPartitions{topic, ids.Partitions[:n:n]})
			}
		}
	}
	return inputs
}
