package topicadmin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// reviewRecords adds what a change of an existing topic means for its records. It reads the logs only if that could be anything.
func (p *Planner) reviewRecords(ctx context.Context, c *Change) error {
	shortens := slices.ContainsFunc(c.Keys, KeyChange.KeepsLess)
	movesKeys := c.Grows() && ops.HasCleanupPolicy(c.Before.Config, "compact")
	if !shortens && !movesKeys {
		return nil
	}
	t, err := p.Plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: c.Before.TopicID})
	if err != nil {
		return err
	}
	isLive := t.Error == ops.None && t.DeletedAt < 0 // the logs of a topic that is about to be restored report no size
	if movesKeys && (ByteSize(t) > 0 || !isLive) {
		c.Warnf(review.KeysMove, "topic %s is compacted, and keys move to other partitions: a later record or tombstone "+
			"does not replace the record that its key has now", c.Topic.TopicName)
	}
	if shortens && isLive {
		if err := p.reviewRetention(ctx, c, t); err != nil {
			return err
		}
	}
	c.AddLoss(review.TableLoss, tableLoss(t, c.changedConfig()))
	c.AddLoss(review.CompactionLoss, compactionLoss(t, c.changedConfig()))
	return nil
}

// compactionLoss describes what more compaction deletes with a change of config; it is empty if nothing.
func compactionLoss(t *ops.DescribeTopicResponse, config map[string]string) string {
	if ByteSize(t) == 0 {
		return ""
	}
	if !ops.HasCleanupPolicy(t.Config, "compact") {
		if ops.HasCleanupPolicy(config, "compact") {
			return CompactionEffect(t)
		}
		return ""
	}
	var effects []string
	for _, k := range []struct{ key, deletes string }{
		{"min.compaction.lag.ms", "replaced records"},
		{"delete.retention.ms", "tombstones"},
	} {
		from := Setting(t.Config, k.key)
		if to, changes := config[k.key]; changes && keepsLess(k.key, from, to) {
			effects = append(effects, fmt.Sprintf("With %s lowered from %s to %s, compaction permanently deletes %s of topic %s sooner.",
				k.key, from, to, k.deletes, t.TopicName))
		}
	}
	return strings.Join(effects, " ")
}

// tableLoss describes which rows a topic's table drops with a change of config; it is empty if no more than before.
func tableLoss(t *ops.DescribeTopicResponse, config map[string]string) string {
	key := topicconfig.TableRetentionMs
	to, changes := config[key.Name]
	if !changes || !keepsLess(key.Name, key.Text(t.Config), to) {
		return ""
	}
	oldest := time.UnixMilli(max(time.Now().UnixMilli()-key.Of(config), 0)).UTC().Format(time.DateOnly)
	return fmt.Sprintf("With %s=%s, the table of topic %s permanently drops its rows from before %s.", key.Name, to, t.TopicName, oldest)
}

// CompactionEffect says what a topic loses once it is compacted.
func CompactionEffect(t *ops.DescribeTopicResponse) string {
	return fmt.Sprintf(
		"Compaction permanently deletes all but the last record of each key in topic %s (%s), and records without a key are rejected.",
		t.TopicName, words.Size(ByteSize(t)))
}

// ByteSize is the size of all logs of a topic.
func ByteSize(t *ops.DescribeTopicResponse) (bytes int64) {
	for _, l := range t.Logs {
		bytes += max(l.ByteSize, 0)
	}
	return bytes
}

// keepsLess judges the rule and not today's records: a file is applied unattended, and to several clusters.
func keepsLess(key, from, to string) bool {
	switch key {
	case "cleanup.policy":
		return slices.ContainsFunc(strings.Split(to, ","), func(policy string) bool { return !strings.Contains(from, policy) })
	case "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", topicconfig.TableRetentionMs.Name:
		return retentionLimit(to) < retentionLimit(from)
	}
	return false
}

func retentionLimit(value string) int64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

// SchemasWarnings precede a deletion of a topic's records.
func SchemasWarnings(name string) []string {
	if name != topicname.Schemas {
		return nil
	}
	return []string{"topic " + name + " holds the schemas of the registry, and records cannot be decoded without their schemas; " +
		"topics with schema validation accept no records without them either; " +
		"`cpnode schema delete` deletes a subject"}
}
