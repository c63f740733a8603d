package model

import (
	"fmt"
	"maps"
	"slices"
)

// groupGenerators cover the operations of groupsLevel, and are not used below it.
var groupGenerators = []generator{
	{6, "register-node-broker", (*Gen).registerNodeBroker},
	{10, "broker-heartbeat", (*Gen).nodeHeartbeat},
	{2, "fence-broker", (*Gen).fenceNodeBroker},
	{10, "claim-groups", (*Gen).claimGroups},
	{8, "put-group", (*Gen).putGroup},
	{2, "describe-groups", (*Gen).describeGroups},
	{2, "list-groups", (*Gen).listGroups},
	{20, "commit-offsets", (*Gen).commitOffsets},
	{6, "get-offsets", (*Gen).getOffsets},
	{2, "delete-offsets", (*Gen).deleteOffsets},
	{2, "delete-groups", (*Gen).deleteGroups},
	{2, "expire-offsets", (*Gen).expireOffsets},
}

func (g *Gen) registerNodeBroker(m *Model) any {
	r := registerNodeBroker{pick(g, "a", "b", "c"), fmt.Sprint("i-", m.lastEpoch), []string{"b:1"}, m.cfg.FeatureLevel >= transientLevel && g.one(4)}
	for _, id := range m.nodeBrokers() {
		if b := m.brokers[id]; b.node == r.Node && g.one(3) {
			r.Incarnation = b.incarnation
		}
	}
	if g.one(40) {
		r.Node = ""
	}
	return r
}

func (m *Model) nodeBrokers() []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.brokers)), func(id int32) bool { return m.brokers[id].node == "" })
}

// nodeBroker returns a node's broker, with its current or previous epoch.
func (g *Gen) nodeBroker(m *Model) brokerID {
	ids := m.nodeBrokers()
	if len(ids) == 0 || g.one(30) {
		return brokerID{g.brokerNumber(), 1}
	}
	id := pick(g, ids...)
	return brokerID{id, m.brokers[id].epoch - g.upTo(9)/9}
}

func (g *Gen) nodeHeartbeat(m *Model) any { return g.nodeBroker(m) }

func (g *Gen) fenceNodeBroker(m *Model) any { return map[string]int32{"broker_id": g.nodeBroker(m).ID} }

// group returns one of a few groups, with its current or an earlier epoch.
func (g *Gen) group(m *Model) (id string, epoch int64) {
	id = pick(g, "", "g", "h", "i")
	if known := m.groups[id]; known != nil {
		epoch = known.Epoch - g.upTo(9)/9
	}
	return id, epoch
}

func (g *Gen) claimGroups(m *Model) any {
	return groupsOf[claimGroup]{some(g, func() claimGroup {
		id, epoch := g.group(m)
		b := g.nodeBroker(m)
		c := claimGroup{ID: id, Broker: natural(b.ID), BrokerEpoch: b.Epoch, IfExists: m.cfg.FeatureLevel >= groupLifetimeLevel && g.one(3)}
		if m.cfg.FeatureLevel >= groupHandoverLevel && g.one(4) {
			c.Replaces = natural(max(0, epoch))
		}
		return c
	})}
}

func (g *Gen) putGroup(m *Model) any {
	id, epoch := g.group(m)
	r := putGroup{ID: id, Epoch: epoch, Protocol: "consumer", Members: natural(g.upTo(2)), State: pick(g, "", "AA==", "AAE=")}
	if known := m.groups[id]; known != nil {
		r.Generation = known.Generation + int32(g.upTo(3)) - 1
	}
	return r
}

func (g *Gen) describeGroups(m *Model) any {
	return describeGroups{some(g, func() string { id, _ := g.group(m); return id })}
}

func (g *Gen) listGroups(m *Model) any {
	id, _ := g.group(m)
	return listGroups{pick(g, "", id), pick(g, nobody, nobody, g.nodeBroker(m).ID), 1 + g.upTo(4)}
}

// committable usually names an existing partition of any kind.
func (g *Gen) committable(m *Model) target {
	if at, _ := g.registered(m); g.one(3) {
		return at
	}
	return g.target(m)
}

func (g *Gen) commitOffsets(m *Model) any {
	return commitsOf[offsetCommit]{some(g, func() offsetCommit {
		id, epoch := g.group(m)
		newest := int64(0)
		if known := m.groups[id]; known != nil {
			for _, o := range known.offsets {
				newest = max(newest, o.sequence)
			}
		}
		return offsetCommit{ID: id, Epoch: epoch, Sequence: natural(max(0, newest+g.upTo(4)-2)), Offsets: some(g, func() committedOffset {
			o := committedOffset{g.committable(m), g.upTo(3), int32(g.upTo(1)) - 1, pick(g, "", "m")}
			if m.cfg.FeatureLevel >= kafkaLevel {
				o.Offset -= 2
			}
			return o
		})}
	})}
}

func (g *Gen) groupPartitions(m *Model) []groupPartitions {
	return some(g, func() groupPartitions {
		id, _ := g.group(m)
		if g.one(2) {
			return groupPartitions{id, []target{}, nil}
		}
		return groupPartitions{id, some(g, func() target { return g.committed(m, id) }), nil}
	})
}

func (g *Gen) getOffsets(m *Model) any {
	groups := g.groupPartitions(m)
	if m.cfg.FeatureLevel < groupLifetimeLevel || g.one(2) {
		return groupsOf[groupPartitions]{groups}
	}
	for i := range groups {
		if t := m.topics[g.committed(m, groups[i].ID).TopicID]; t != nil && g.one(2) {
			groups[i].TopicNames = []string{t.name}
		}
	}
	return getOffsets{Groups: groups, Trashed: true}
}

// committed usually names a partition for which the group has an offset.
func (g *Gen) committed(m *Model, id string) target {
	if known := m.groups[id]; known != nil && len(known.offsets) > 0 && !g.one(5) {
		return pick(g, slices.SortedFunc(maps.Keys(known.offsets), target.compare)...)
	}
	return g.committable(m)
}

func (g *Gen) deleteOffsets(m *Model) any {
	id, epoch := g.group(m)
	r := deleteOffsets{groupPartitions: groupPartitions{id, some(g, func() target { return g.committed(m, id) }), nil}, Epoch: epoch}
	if known := m.groups[id]; known != nil && m.cfg.FeatureLevel >= groupLifetimeLevel && g.one(2) {
		r.CommittedBefore, r.Generation = max(1, g.clockMs-g.upTo(100_000)), known.Generation-int32(g.upTo(4)/4)
		r.Sequence = int64(known.sequence) + g.upTo(4)/4
	}
	return r
}

func (g *Gen) deleteGroups(m *Model) any {
	return groupsOf[deleteGroup]{some(g, func() deleteGroup { id, epoch := g.group(m); return deleteGroup{id, epoch} })}
}

func (g *Gen) expireOffsets(*Model) any { return expireOffsets{g.clockMs - g.upTo(200_000), 0} }
