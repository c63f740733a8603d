package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// The control plane enforces the rules for Kafka's internal topics. A broker applies them too, for validate_only and for the configs
// in its responses.

// offsetsFeedPartitions is Kafka's default, on which scripts rely that compute the partition of a group.
const offsetsFeedPartitions = 50

// becomesOffsetsFeed reports whether a new topic of that name is the offsets feed.
func (b *Broker) becomesOffsetsFeed(name string) bool {
	return name == topicname.Offsets && b.featureLevel() >= ops.OffsetsFeedLevel
}

// mayAutoCreate is false for the name of an internal topic that would be an empty, ordinary one. A tool that asks for it must learn
// that it is missing. That holds at every feature level, because such a topic would also keep the name from the feed after an upgrade.
func (b *Broker) mayAutoCreate(name string) bool {
	if name == topicname.Offsets {
		return b.becomesOffsetsFeed(name)
	}
	return !topicname.IsReserved(name)
}

// defaultPartitions is for a new topic whose creator has named no number.
func (b *Broker) defaultPartitions(name string) int32 {
	if b.becomesOffsetsFeed(name) {
		return int32(min(offsetsFeedPartitions, b.planeLimits().Partitions))
	}
	return b.config.Partitions
}

// checkInternalTopic returns the config that a new topic gets under these rules, or the reason to reject it.
func (b *Broker) checkInternalTopic(name string, config map[string]string) (map[string]string, itemStatus) {
	switch {
	case b.becomesOffsetsFeed(name):
		return topicconfig.OfNewOffsetsFeed(config), checkOffsetsFeedConfig(config)
	case topicname.IsReserved(name) && b.featureLevel() >= ops.OffsetsFeedLevel:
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
