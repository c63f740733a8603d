package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
)

// upgradeEffects is what people must know before the feature level is raised to that of
// this release; empty when nothing that they have changes.
func upgradeEffects(ctx context.Context, client *api.Client) (string, error) {
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil || status.FeatureLevel >= ops.InlineLevel {
		return "", err
	}
	if status.FeatureLevel >= ops.TiersLevel {
		return recordsOnDisks, nil
	}
	left, err := leftToLeaders(ctx, client)
	return left + recordsOnDisks, err
}

const recordsOnDisks = `Small writes of Kafka's clients will lie on the nodes' disks and in backups, and cross the raft port,
unless inline.max.bytes is 0 or their topic has diskless.latency=bucket.
`

// leftToLeaders names the topics with logs that cpnode expires now, and from
// ops.TiersLevel on leaves to the partitions' leaders.
func leftToLeaders(ctx context.Context, client *api.Client) (string, error) {
	topics, err := listTopics(ctx, client)
	if err != nil {
		return "", err
	}
	var names []string
	for _, t := range topics.Topics {
		if t.DeletedAt >= 0 || !pruner.Expires(t.Config) {
			continue
		}
		topic, err := client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: t.TopicID})
		if err != nil {
			return "", err
		}
		for i := range topic.Logs {
			if topic.Logs[i].OlderElsewhere() {
				names = append(names, t.TopicName)
				break
			}
		}
	}
	if len(names) == 0 {
		return "", nil
	}
	const shown = 20
	more := ""
	if len(names) > shown {
		more = fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return fmt.Sprintf(`These topics have logs whose older records lie in another tier: %s%s.
Their retention is enforced by cpnode now, and by the leaders of their partitions alone afterwards.
`, strings.Join(names[:min(shown, len(names))], ", "), more), nil
}
