package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
)

// upgradeEffects is what people must know before the feature level is raised to that of
// this release; empty when nothing that they have changes.
func upgradeEffects(ctx context.Context, client *api.Client, level int64) (string, error) {
	if level >= ops.InlineLevel {
		return "", nil
	}
	if level >= ops.TiersLevel {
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
	var names []string
	expires := func(t ops.TopicInfo) bool { return pruner.Expires(t.Config) }
	err := eachLog(ctx, client, expires, func(topic string, l *ops.LogInfo) error {
		if l.OlderElsewhere() {
			names = append(names, topic)
		}
		return nil
	})
	if names = slices.Compact(names); err != nil || len(names) == 0 {
		return "", err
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
