package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Summary is a group as its coordinator has last stored it.
type Summary struct {
	Type         string // classic or consumer
	State        string // as Kafka calls it
	ProtocolType string
	Assignor     string
	Epoch        int32 // the generation of a classic group
	BrokerID     int32 // of its coordinator
	Members      []MemberSummary
}

// MemberSummary is one member with what it was assigned. Its strings are the client's, and may not be UTF-8.
type MemberSummary struct {
	ID, InstanceID, ClientID, ClientHost, Rack string
	// Partitions is empty unless the protocol type is consumer.
	Partitions []TopicPartitions
}

// TopicPartitions are some partitions of one topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// Inspect reads a group from a node's state, without its coordinator. It returns nil if there is no such group.
func Inspect(read ops.Reader, id string) (*Summary, error) {
	var row store.Group
	var state []byte
	var found bool
	err := read(func(tx *store.ReadTx) (err error) {
		if row, found, err = tx.Group(id); err == nil && found {
			state, err = tx.GroupState(row.ID)
		}
		return err
	})
	if err != nil || !found {
		return nil, err
	}
	s := &Summary{Type: "classic", State: string(empty), ProtocolType: row.ProtocolType, Epoch: row.Generation, BrokerID: row.BrokerID}
	if row.Members == 0 {
		return s, nil
	}
	if err := s.addClassic(state); err != nil {
		return nil, fmt.Errorf("group %q: %w", id, err)
	}
	return s, nil
}

func (s *Summary) addClassic(state []byte) error {
	g, err := decodeState(state)
	if err != nil {
		return err
	}
	if s.State, s.Assignor = string(stable), g.Protocol; g.Rebalancing {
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

// text is a string that may be null.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
