package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
)

// The control plane enforces the rules for Kafka's internal topics. A broker applies them too, for validate_only and for the configs
// in its responses.

// offsetsFeedPartitions is Kafka's default, on which scripts rely that compute the partition of a group.
const offsetsFeedPartitions = 50

// mayAutoCreate is false for the name of an internal topic that would be an empty, ordinary one. A tool that asks for it must learn
// that it is missing.
func mayAutoCreate(name string) bool { return name == topicname.Offsets || !topicname.IsReserved(name) }

// defaultPartitions is for a new topic whose creator has named no number.
func (b *Broker) defaultPartitions(name string) int32 {
	if name == topicname.Offsets {
		return int32(min(offsetsFeedPartitions, b.planeLimits().Partitions))
	}
	return b.config.Partitions
}

// checkInternalTopic returns the config that a new topic gets under these rules, or the reason to reject it.
func checkInternalTopic(name string, config map[string]string) (map[string]string, itemStatus) {
	switch {
	case name == topicname.Offsets:
		return topicconfig.OfNewOffsetsFeed(config), checkOffsetsFeedConfig(config)
	case topicname.IsReserved(name):
		return nil, errorStatus(kerr.InvalidRequest, "the name is reserved for an internal topic of Kafka")
	}
	return config, itemStatus{}
}

func checkOffsetsFeedConfig(config map[string]string) itemStatus {
	if err := topicconfig.CheckOffsetsFeed(config); err != nil {
		return errorStatus(kerr.InvalidConfig, err.Error())
	}
	return itemStatus{}
}
