package broker

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/deadletter"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// shareVersion is the level of Kafka's feature share.version. Level 2 adds dead-letter topics.
const shareVersion = 2

// shareSettings are a group's effective settings, by one read.
func (b *Broker) shareSettings(ctx context.Context, id string, options ...api.Option) (share.Settings, error) {
	found, err := b.plane.ListGroupConfigs(ctx, &ops.ListGroupConfigsRequest{GroupIDs: []string{id}}, options...)
	if err != nil {
		return share.Settings{}, err
	}
	var config map[string]string
	if len(found.Groups) > 0 {
		config = found.Groups[0].Config
	}
	return b.config.shareSettings(config), nil
}

// shareSettings are those of a group with the given config.
func (c *Config) shareSettings(config map[string]string) share.Settings {
	return share.Settings{
		ShareSettings: c.shareGroups().Settings(config),
		DeadLetters: deadletter.Settings{
			Topic: groupconfig.DeadLetterTopic.Text(config), Copy: groupconfig.DeadLetterCopy.IsTrue(config),
		},
	}
}
