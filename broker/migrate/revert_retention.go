package migrate

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/ops"
)

// A revert returns records, but no configs. From then on the source's retention and compaction decide what is kept.

// retentionLoss describes what the source would delete of a switched topic after a revert.
func (c *Controller) retentionLoss(ctx context.Context, t *ops.TopicInfo, logs []ops.LogInfo, source admin.Config) ([]string, error) {
	if isUnsealed(t) { // it has no records or configs of its own
		return nil, nil
	}
	there := copiedConfig(source, t.Config)
	var losses []string
	if stricter := stricterConfigs(t.Config, there); len(stricter) > 0 {
		losses = append(losses, "the source keeps less than this cluster, and may delete records unread ("+
			strings.Join(stricter, ", ")+"): set this cluster's values at the source first")
	}
	expired, err := c.expiredOnReturn(ctx, logs, there)
	if expired > 0 {
		losses = append(losses, fmt.Sprintf("up to %d of the records to return are older than the source's retention.ms of %s, "+
			"so it may delete them at once: raise that at the source first", expired, there[keyRetentionMs]))
	}
	return losses, err
}

// stricterConfigs names the configs by which the source keeps less, with both values. A limit counts only where its policy applies.
func stricterConfigs(here, there map[string]string) (stricter []string) {
	onBoth := func(policy string) bool {
		return ops.HasCleanupPolicy(here, policy) && ops.HasCleanupPolicy(there, policy)
	}
	onlyThere := func(policy string) bool {
		return !ops.HasCleanupPolicy(here, policy) && ops.HasCleanupPolicy(there, policy)
	}
	limited := min(limitOf(there, keyRetentionMs), limitOf(there, keyRetentionBytes)) < unlimited
	lower := func(key string) bool { return limitOf(there, key) < limitOf(here, key) }

	var keys []string
	if onlyThere("compact") || (onlyThere("delete") && limited) {
		keys = append(keys, "cleanup.policy")
	}
	if onBoth("delete") {
		keys = append(keys, filter([]string{keyRetentionMs, keyRetentionBytes}, lower)...)
	}
	if onBoth("compact") {
		keys = append(keys, filter([]string{"min.compaction.lag.ms", "delete.retention.ms"}, lower)...)
	}
	for _, key := range keys {
		stricter = append(stricter, fmt.Sprintf("%s is %s there and %s here", key, shownValue(there, key), shownValue(here, key)))
	}
	return stricter
}

// expiredOnReturn counts the offsets above the seals that are beyond the source's retention time. Kafka deletes from the start of a
// log, so an old record that follows a young one is safe.
func (c *Controller) expiredOnReturn(ctx context.Context, logs []ops.LogInfo, there map[string]string) (expired int64, err error) {
	oldest := c.config.Now().UnixMilli() - limitOf(there, keyRetentionMs)
	restamped := valueOf(there, "message.timestamp.type") == "LogAppendTime"
	if !ops.HasCleanupPolicy(there, "delete") || restamped || oldest <= 0 {
		return 0, nil
	}
	for i := range logs {
		l := &logs[i]
		young, err := c.firstOffsetSince(ctx, l, oldest)
		if err != nil {
			return 0, err
		}
		expired += max(0, young-max(copiedEnd(l), l.LogStartOffset))
	}
	return expired, nil
}

const unlimited = math.MaxInt64

// limitOf returns a time or size, of which a negative one means no limit.
func limitOf(config map[string]string, key string) int64 {
	limit, err := strconv.ParseInt(valueOf(config, key), 10, 64)
	if err != nil || limit < 0 {
		return unlimited
	}
	return limit
}

func valueOf(config map[string]string, key string) string {
	if value, set := config[key]; set {
		return value
	}
	return topicKeys[key].Default
}

func shownValue(config map[string]string, key string) string {
	return cmp.Or(valueOf(config, key), "empty")
}
