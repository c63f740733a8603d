package migrate

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// A revert returns records, but no configs. From then on the source's retention and compaction decide what is kept.

// retentionLoss describes what the source would delete of a switched topic after a revert.
func (c *Controller) retentionLoss(ctx context.Context, t *ops.TopicInfo, logs []ops.LogInfo, source admin.Config) ([]string, error) {
	if isUnsealed(t) { // it has no records or configs of its own
		return nil, nil
	}
	there := configOfCopy(source, t).values()
	var losses []string
	if stricter := stricterConfigs(t.Config, there); len(stricter) > 0 {
		losses = append(losses, "the source retains less than this cluster, and may delete records before they are read ("+
			strings.Join(stricter, ", ")+"): set this cluster's values at the source first")
	}
	expired, err := c.expiredOnReturn(ctx, logs, there)
	if expired > 0 {
		losses = append(losses, fmt.Sprintf("up to %d of the records to return are older than the source's retention.ms of %s, so it "+
			"may delete them immediately: raise that config at the source first", expired, topicconfig.RetentionMs.Text(there)))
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
	limited := min(limitOf(there, topicconfig.RetentionMs), limitOf(there, topicconfig.RetentionBytes)) < unlimited

	var keys []*topicconfig.Key
	addLower := func(limits ...topicconfig.Typed[int64]) {
		for _, limit := range limits {
			if limitOf(there, limit) < limitOf(here, limit) {
				keys = append(keys, limit.Key)
			}
		}
	}
	if onlyThere("compact") || (onlyThere("delete") && limited) {
		keys = append(keys, topicconfig.CleanupPolicy.Key)
	}
	if onBoth("delete") {
		addLower(topicconfig.RetentionMs, topicconfig.RetentionBytes)
	}
	if onBoth("compact") {
		addLower(topicconfig.MinCompactionLagMs, topicconfig.DeleteRetentionMs)
	}
	for _, key := range keys {
		stricter = append(stricter, fmt.Sprintf("%s is %s there and %s here", key.Name, shownValue(there, key), shownValue(here, key)))
	}
	return stricter
}

// expiredOnReturn counts the offsets above the seals that are beyond the source's retention time. Kafka deletes from the start of a
// log, so an old record that follows a young one is safe.
func (c *Controller) expiredOnReturn(ctx context.Context, logs []ops.LogInfo, there map[string]string) (expired int64, err error) {
	oldest := c.config.Now().UnixMilli() - limitOf(there, topicconfig.RetentionMs)
	restamped := topicconfig.TimestampType.Of(there) == topicconfig.LogAppendTime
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
func limitOf(config map[string]string, key topicconfig.Typed[int64]) int64 {
	if limit := key.Of(config); limit >= 0 {
		return limit
	}
	return unlimited
}

func shownValue(config map[string]string, key *topicconfig.Key) string {
	return cmp.Or(key.Text(config), "empty")
}
