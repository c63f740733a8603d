package group

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Summary describes a group as its coordinator last stored it.
type Summary struct {
	Type         string // classic, consumer, share or streams
	State        string // Kafka's name for the state
	ProtocolType string
	Assignor     string
	Epoch        int32 // the group epoch, or the generation of a classic group
	BrokerID     int32 // the coordinator
	Members      []MemberSummary
	// NotReady explains why the tasks of a streams group cannot be assigned, or is empty. The text may mention any of TopologyTopics.
	NotReady       string
	TopologyTopics []string
}

// MemberSummary describes one member and its assignment. The strings come from the client, and may not be valid UTF-8.
type MemberSummary struct {
	ID, InstanceID, ClientID, ClientHost, Rack string
	// Partitions is empty unless the protocol type is consumer, share or streams. In a streams group, Partitions lists the input partitions
	// of the active tasks.
	Partitions []TopicPartitions
	// ActiveTasks and StandbyTasks are empty unless the group is a streams group.
	ActiveTasks, StandbyTasks []Tasks
	// ProcessID is set only in a streams group. The threads of one application instance share a process id.
	ProcessID string
}

// TopicPartitions lists partitions of one topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// Inspect reads a group from a node's state, without its coordinator. The result is nil if there is no such group.
func Inspect(read ops.Reader, id string) (*Summary, error) {
	var row store.Group
	var state []byte
	var members []ops.GroupMember
	var application *inspectedTopology
	var found bool
	err := read(func(tx *store.ReadTx) (err error) {
		if row, found, err = tx.Group(id); err == nil && found {
			state, err = tx.GroupState(row.ID)
		}
		if err == nil && (row.Consumer || row.Share || row.Streams) {
			err = tx.GroupMembers(row.ID, "", func(id string, state []byte) bool {
				members = append(members, ops.GroupMember{MemberID: id, State: slices.Clone(state)})
				return true
			})
		}
		if err == nil && row.Streams && len(members) > 0 {
			application, err = inspectTopology(tx, state)
		}
		return err
	})
	if err != nil || !found {
		return nil, err
	}
	s := &Summary{Type: classicType, State: string(empty), ProtocolType: row.ProtocolType, Epoch: row.Generation, BrokerID: row.BrokerID}
	switch {
	case row.Consumer:
		err = s.addConsumers(members)
	case row.Share:
		err = s.addSharers(members)
	case row.Streams:
		err = s.addStreams(members, application)
	case row.Members > 0:
		err = s.addClassic(state)
	}
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", id, err)
	}
	return s, nil
}

// addConsumers adds the stored members of a consumer group to the summary, with the partitions that they hold.
func (s *Summary) addConsumers(members []ops.GroupMember) error {
	s.Type = ops.ConsumerGroupType
	return s.addRows(members, func(each *MemberSummary, held partition.Set) {
		for t, partitions := range held.Topics() {
			each.Partitions = append(each.Partitions, TopicPartitions{t.Name, partitions.Numbers()})
		}
	})
}

// addRows adds the stored members to the summary, and derives the group's state. assign fills in the partitions or tasks that a member
// holds. addRows cannot distinguish Assigning from Reconciling, because the target assignment is not stored.
func (s *Summary) addRows(members []ops.GroupMember, assign func(each *MemberSummary, held partition.Set)) error {
	votes := map[string]int{}
	settled := true
	for _, stored := range members {
		m, err := decodeRow(stored.MemberID, stored.State)
		if err != nil {
			return err
		}
		each := MemberSummary{ID: m.ID, InstanceID: m.Instance, ClientID: m.Client.ID, ClientHost: m.Client.Host, Rack: m.Rack}
		if m.Streams != nil {
			each.ProcessID = m.Streams.Process
		}
		assign(&each, m.held())
		votes[m.Assignor]++
		// A classic member moves to a new epoch only when its partitions change, so the member's epoch may be behind in a stable group.
		settled = settled && len(m.Revoking) == 0 && (m.Epoch == s.Epoch || m.Classic != nil)
		s.Members = append(s.Members, each)
		s.State = string(stable)
		s.Assignor = assignor.Preferred(votes)
	}
	if !settled {
		s.State = string(reconciling)
	}
	return nil
}

// addSharers adds the stored members of a share group to the summary. A share group with members is always Stable.
func (s *Summary) addSharers(members []ops.GroupMember) error {
	err := s.addConsumers(members)
	s.Type = ops.ShareGroupType
	if len(members) > 0 {
		s.State = string(stable)
		s.Assignor = assignor.SimpleName
	}
	return err
}

// addClassic decodes the stored state of a classic group, and adds the state, assignor and members to the summary.
func (s *Summary) addClassic(state []byte) error {
	g, err := decodeState(state)
	if err != nil {
		return err
	}
	s.State = string(stable)
	s.Assignor = g.Protocol
	if g.Rebalancing {
		s.State = string(preparing)
	}
	for _, m := range g.Members {
		each := MemberSummary{ID: m.ID, InstanceID: text(m.Instance), ClientID: m.ClientID, ClientHost: m.ClientHost}
		var given kmsg.ConsumerMemberAssignment
		if s.ProtocolType == consumerProtocol && given.ReadFrom(m.Assignment) == nil {
			for _, t := range given.Topics {
				each.Partitions = append(each.Partitions, TopicPartitions{t.Topic, t.Partitions})
			}
		}
		s.Members = append(s.Members, each)
	}
	return nil
}

// text returns the value of a nullable string, or "" for null.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
