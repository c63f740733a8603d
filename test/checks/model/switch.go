package model

import (
	"maps"
	"slices"
)

// The state of brokers and of the partitions that they replicate. In the model, a change of a broker reaches all of
// its partitions at once.

type broker struct {
	epoch       int64
	incarnation string
	fenced      bool
	node        string // of its control plane node; such a broker has no replicas
	transient   bool   // it is no node, and is forgotten when it is fenced
}

// registration is a partition with replicas. seal is noSwitch, pending or the offset.
type registration struct {
	replicas, isr          []int32
	leader                 int32
	leaderEpoch, partEpoch int32
	seal                   int64
	flag                   bool
	sealEpoch, sealedBy    int32
	producers              []producerEntry
	twoLineages            bool // an unclean election may have lost what remote storage lists
}

const (
	noSwitch int64 = -1
	pending  int64 = -2
	nobody   int32 = -1
)

// live returns those of ids that are registered, have replicas and are not fenced.
func (m *Model) live(ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { b := m.brokers[id]; return b == nil || b.fenced || b.node != "" })
}

// state names the location of the complete classic prefix.
func (t *topic) state(r *registration) string {
	switch {
	case t.origin == diskless:
		return "BORN_DISKLESS"
	case r.seal == noSwitch:
		return "CLASSIC"
	case r.seal == pending:
		return "SWITCH_PENDING"
	case r.flag:
		return "PREFIX_IN_REMOTE_STORAGE"
	}
	return "PREFIX_WAITING_FOR_UPLOAD"
}

func (t *topic) isDiskless(r *registration) bool { return t.origin == diskless || r.flag }

// onlyLocal reports whether a switch has begun and only the ISR's copy of the prefix is trusted.
func (t *topic) onlyLocal(r *registration) bool {
	return t.origin == classic && r.seal != noSwitch && !r.flag
}

// registered returns the partition, or an error code.
func (m *Model) registered(at target) (*topic, *registration, string) {
	t := m.topics[at.TopicID]
	if t == nil || t.deletedAt != live {
		return nil, nil, "UNKNOWN_TOPIC_ID"
	}
	if r := t.parts[at.Partition]; r != nil {
		return t, r, noError
	}
	return nil, nil, unknownPartition
}

// become updates a registration. It always bumps the partition epoch, and the leader epoch for a new leader or on
// request.
func (m *Model) become(r *registration, isr []int32, leader int32, newEpoch bool) {
	if newEpoch || leader != r.leader {
		r.leaderEpoch++
	}
	r.partEpoch++
	r.isr = slices.DeleteFunc(slices.Clone(r.replicas), func(id int32) bool { return !slices.Contains(isr, id) })
	r.leader = leader
	m.changed = true
}

// elected returns the leader of an ISR: the current one, else the first live member.
func (m *Model) elected(r *registration, isr []int32) int32 {
	ordered := slices.DeleteFunc(slices.Clone(r.replicas), func(id int32) bool { return !slices.Contains(isr, id) })
	members := m.live(ordered)
	switch {
	case slices.Contains(members, r.leader):
		return r.leader
	case len(members) > 0:
		return members[0]
	}
	return nobody
}

// visit sets the ISR of every partition with a replica on the broker to the result of want.
func (m *Model) visit(id int32, want func(*topic, *registration, []int32) []int32) {
	if m.brokers[id].node != "" {
		return
	}
	for _, t := range m.topics {
		for _, r := range t.parts {
			if !slices.Contains(r.replicas, id) {
				continue
			}
			others := slices.DeleteFunc(slices.Clone(r.isr), func(other int32) bool { return other == id })
			isr := want(t, r, others)
			if leader := m.elected(r, isr); len(isr) != len(r.isr) || leader != r.leader {
				m.become(r, isr, leader, false)
			}
		}
	}
}

func (m *Model) takeOut(id int32, wipe bool) {
	m.brokers[id].fenced, m.changed = true, true
	m.visit(id, func(t *topic, r *registration, others []int32) []int32 {
		if len(m.live(others)) > 0 || wipe && !t.isDiskless(r) {
			return others
		}
		return r.isr
	})
}

func (m *Model) unfence(id int32) {
	m.brokers[id].fenced, m.changed = false, true
	m.visit(id, func(t *topic, r *registration, others []int32) []int32 {
		if t.isDiskless(r) {
			return append(others, id)
		}
		return r.isr
	})
}

type registerBroker struct {
	ID          int32    `json:"broker_id"`
	Incarnation string   `json:"incarnation_id"`
	Endpoints   []string `json:"endpoints"`
	Clean       bool     `json:"clean_shutdown"`
}

type registeredBroker struct {
	Error string `json:"error"`
	Epoch int64  `json:"broker_epoch"`
}

func (m *Model) registerBroker(r registerBroker) (any, string) {
	old := m.brokers[r.ID]
	switch {
	case r.Incarnation == "":
		return nil, invalidRequest
	case old != nil && old.node != "":
		return registeredBroker{invalidRequest, none}, ""
	case old != nil && old.incarnation == r.Incarnation:
		return registeredBroker{noError, old.epoch}, ""
	case old != nil && !old.fenced:
		return registeredBroker{"DUPLICATE_BROKER_REGISTRATION", none}, ""
	}
	m.lastEpoch++
	m.brokers[r.ID] = &broker{epoch: m.lastEpoch, incarnation: r.Incarnation, fenced: true}
	m.changed = true
	if !r.Clean {
		m.takeOut(r.ID, true)
	}
	return registeredBroker{noError, m.lastEpoch}, ""
}

type brokerID struct {
	ID    int32 `json:"broker_id"`
	Epoch int64 `json:"broker_epoch"` // not of fence-broker and unfence-broker
}

type plainAnswer struct {
	Error string `json:"error"`
}

func (m *Model) fenceBroker(r brokerID) (any, string) { return m.setFenced(r.ID, true), "" }

func (m *Model) unfenceBroker(r brokerID) (any, string) { return m.setFenced(r.ID, false), "" }

// retiredEpochsLevel is the feature level from which the broker of a node loses its epoch when it is fenced.
const retiredEpochsLevel = 13

func (m *Model) setFenced(id int32, fenced bool) plainAnswer {
	switch b := m.brokers[id]; {
	case b == nil:
		return plainAnswer{"BROKER_ID_NOT_REGISTERED"}
	case fenced && b.transient:
		delete(m.brokers, id)
		m.changed = true
	case fenced && !b.fenced:
		m.takeOut(id, false)
		if b.node != "" && m.cfg.FeatureLevel >= retiredEpochsLevel {
			m.lastEpoch++
			b.epoch = m.lastEpoch
		}
	case !fenced && b.fenced:
		m.unfence(id)
	}
	return plainAnswer{noError}
}

type heartbeatAnswer struct {
	Error   string `json:"error"`
	Fenced  bool   `json:"fenced"`
	Session int64  `json:"session_ms"`
}

func (m *Model) brokerHeartbeat(r brokerID) (any, string) {
	b := m.brokers[r.ID]
	switch {
	case b == nil:
		return heartbeatAnswer{"BROKER_ID_NOT_REGISTERED", true, none}, ""
	case b.epoch != r.Epoch:
		return heartbeatAnswer{"STALE_BROKER_EPOCH", true, none}, ""
	case b.fenced:
		m.unfence(r.ID)
	}
	return heartbeatAnswer{noError, false, 9000}, ""
}

type described struct {
	target
	Error      string          `json:"error"`
	Name       string          `json:"topic_name"`
	State      string          `json:"state"`
	Replicas   []int32         `json:"replicas"`
	ISR        []int32         `json:"isr"`
	Leader     int32           `json:"leader"`
	LeaderEp   int32           `json:"leader_epoch"`
	PartEpoch  int32           `json:"partition_epoch"`
	Seal       int64           `json:"classic_to_diskless_start_offset"`
	Flag       bool            `json:"classic_prefix_in_remote_storage"`
	SealEpoch  int32           `json:"diskless_leader_epoch"`
	Producers  []producerEntry `json:"producer_states"`
	Advertised []int32         `json:"advertised_replicas"`
	Blocked    bool            `json:"blocked,omitempty"`
}

func (m *Model) describePartitions(r requests[target]) (any, string) {
	return each(r.Requests, func(at target) described {
		t, p, problem := m.registered(at)
		blocked := m.knowsTiers() && m.blocked(at)
		if problem != noError {
			return described{at, problem, "", "", []int32{}, []int32{}, nobody, -1, -1, noSwitch, false, -1, []producerEntry{}, []int32{}, blocked}
		}
		producers := p.producers
		if l := m.log(at); l == nil || len(l.producers) == 0 {
			producers = nil
		}
		return described{at, noError, t.name, t.state(p), p.replicas, listed(p.isr), p.leader, p.leaderEpoch, p.partEpoch,
			p.seal, p.flag, p.sealEpoch, listed(producers), listed(m.advertised(t, p)), blocked}
	}), ""
}

func (m *Model) advertised(t *topic, r *registration) []int32 {
	switch {
	case t.state(r) == "CLASSIC":
		return r.isr
	case t.onlyLocal(r):
		return m.live(r.isr)
	case t.origin == diskless && t.config["remote.storage.enable"] != "true":
		return m.live(slices.Sorted(maps.Keys(m.brokers)))
	}
	return m.live(r.replicas)
}

// listed returns a non-nil copy.
func listed[T any](list []T) []T { return append([]T{}, list...) }
