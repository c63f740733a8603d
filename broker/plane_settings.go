package broker

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// featureLevel returns the cluster's feature level.
func (b *Broker) featureLevel() uint64 { return b.plane.FeatureLevel() }

// leaderEpoch is the current epoch of all partitions. Only a restore or a recovery raises it: a change of leader moves
// no records.
func (b *Broker) leaderEpoch() int32 { return b.plane.LeaderEpoch() }

// readOnly returns why the cluster accepts no records, or nil.
func (b *Broker) readOnly() error { return b.plane.ReadOnly() }

// planeLimits are what the control plane accepts in one request.
func (b *Broker) planeLimits() ops.Limits {
	return cmp.Or(b.plane.Settings().Limits, ops.DefaultLimits())
}

// topicDefaults are the configs that a new topic gets, if the leader is configured like this broker's node.
func (b *Broker) topicDefaults() map[string]string {
	return b.plane.Settings().NewTopics.Config()
}
